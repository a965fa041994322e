"""What `conan create` runs at its end: builds main.cc against the package, and runs it."""

import os
import sys

from conan import ConanFile
from conan.tools.build import can_run
from conan.tools.cmake import CMake, CMakeToolchain, cmake_layout

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "..", "scripts"))

import kvtools  # noqa: E402


class ClusterkitTest(ConanFile):
    settings = ("os", "arch", "compiler", "build_type")
    generators = "CMakeDeps"

    def requirements(self):
        self.requires(self.tested_reference_str, run=True)

    def layout(self):
        cmake_layout(self, build_folder="../../build/conan-test")

    def generate(self):
        toolchain = CMakeToolchain(self)
        toolchain.user_presets_path = False
        options = self.dependencies["clusterkit"].options
        toolchain.cache_variables["WITH_ROCKSDB"] = bool(options.with_rocksdb)
        toolchain.generate()

    def build(self):
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def test(self):
        if can_run(self):
            port, = kvtools.free_ports(1)
            app = os.path.join(self.cpp.build.bindir, "app")
            self.run(f"{app} {port} --seeds={port}", env="conanrun")
            self.run("clusterkit-ctl --version", env="conanrun")
