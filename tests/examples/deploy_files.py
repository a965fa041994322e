"""Reads the files of examples/deploy."""

import json
import re
import shutil

from programs import ROOT

try:
    import yaml
except ImportError:
    yaml = None

DEPLOY = ROOT / "examples/deploy"
GROUP, SERVICE = "group/base/deployment.yaml", "service/base/statefulset.yaml"


def program(name, origin):
    """The path of a program without which a check must fail."""
    path = shutil.which(name)
    if path is None:
        raise AssertionError(f"{name} is missing: install {origin}")
    return path


def documents(name):
    if yaml is None:
        raise AssertionError("PyYAML is missing: install the package python3-yaml")
    return list(yaml.safe_load_all((DEPLOY / name).read_text()))


def specs(name, kind):
    """The `spec` of each object of this kind in a manifest, by the object's name."""
    return {document["metadata"]["name"]: document["spec"] for document in documents(name)
            if document["kind"] == kind}


def lines_of(path):
    return [line for line in path.read_text().replace("\\\n", " ").splitlines()
            if line and not line.startswith("#")]


def image():
    """The last instruction of each kind in the Dockerfile."""
    return dict(line.split(None, 1) for line in lines_of(DEPLOY / "Dockerfile"))


def default_program():
    """The program that the image's entry point leads to, unless the build names another."""
    steps = "\n".join(lines_of(DEPLOY / "Dockerfile"))
    assert f"ln -s $PROGRAM /build/bin/{json.loads(image()['ENTRYPOINT'])[0]}" in steps
    return re.search(r"ARG PROGRAM=(\w+)", steps)[1]
