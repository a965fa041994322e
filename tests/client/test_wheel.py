#!/usr/bin/env python3
"""The wheel of the Python client, built from its source distribution as an installer would."""

import email
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import zipfile

from built import ROOT
from with_python import clusterkit


def build(kind, source, into):
    subprocess.run([sys.executable, "-c", "import sys, setuptools.build_meta as backend; "
                    f"backend.build_{kind}(sys.argv[1])", into],
                   cwd=source, check=True, capture_output=True)
    built, = into.iterdir()
    return built


class Wheel(unittest.TestCase):
    def test_the_wheel_is_complete(self):
        work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "python", work / "python",
                        ignore=shutil.ignore_patterns("build", "*.egg-info"))
        subprocess.run(["tar", "-xf", build("sdist", work / "python", work / "sdist")], cwd=work,
                       check=True)
        name = f"clusterkit-{clusterkit.__version__}"
        path = build("wheel", work / name, work / "wheel")
        self.assertEqual(path.name, f"{name}-py3-none-any.whl")

        wheel = self.enterContext(zipfile.ZipFile(path))
        self.assertCountEqual(
            [file for file in wheel.namelist() if not file.startswith(f"{name}.dist-info/")],
            ["clusterkit/py.typed", *(f"clusterkit/{module.name}"
                                      for module in (ROOT / "python/clusterkit").glob("*.py"))])
        licence, = (file for file in wheel.namelist() if file.endswith("/LICENSE"))
        self.assertEqual(wheel.read(licence), (ROOT / "LICENSE").read_bytes())
        metadata = email.message_from_bytes(wheel.read(f"{name}.dist-info/METADATA"))
        self.assertEqual(metadata.get_payload().strip(),
                         (ROOT / "python/README.md").read_text().strip())
        self.assertEqual(metadata["Description-Content-Type"], "text/markdown")
        self.assertRegex(metadata["Requires-Dist"], "^protobuf")

        place = subprocess.check_output(
            [sys.executable, "-c", "import clusterkit; print(clusterkit.__file__)"], cwd=work,
            env={**os.environ, "PYTHONPATH": str(path)}, text=True)
        self.assertTrue(place.startswith(str(path)), place)

    def test_the_version_is_that_of_the_library(self):
        project = re.search(r"project\(clusterkit\s+VERSION ([\d.]+)",
                            (ROOT / "CMakeLists.txt").read_text())
        self.assertEqual(clusterkit.__version__, project[1])


if __name__ == "__main__":
    unittest.main()
