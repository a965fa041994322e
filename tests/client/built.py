"""Where the programs under test are, and the tools of scripts/."""

import os
import pathlib
import sys

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts"))

import fleet  # noqa: E402
import kvtools  # noqa: E402

__all__ = ["BIN", "ROOT", "fleet", "kvtools"]

BIN = pathlib.Path(os.environ.get("EXAMPLES_BIN", ROOT / "build/release/bin")).resolve()
