"""Gives a script of this tree the Python client, without an installation."""

import importlib
import os
import pathlib
import sys

DEBIAN = "/usr/bin/python3"
FOLDER = str(pathlib.Path(__file__).resolve().parents[1] / "python")


def prepare() -> None:
    """Debian's protobuf package is for Debian's Python, so the script may start anew with that."""
    try:
        importlib.import_module("google.protobuf")
    except ImportError:
        if sys.executable == DEBIAN or not os.path.exists(DEBIAN):
            sys.exit("the package protobuf is missing: run scripts/install_deps.sh")
        os.execv(DEBIAN, [DEBIAN, "-B", *sys.argv])
    sys.path.insert(0, FOLDER)
    os.environ["PYTHONPATH"] = FOLDER
