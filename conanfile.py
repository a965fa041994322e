"""The Conan 2 recipe of clusterkit. docs/packages.md shows its use, and scripts/conan.sh tests it.

Abseil, protobuf, libuv and the other dependencies are the system's, so no remote is needed.
"""

import os
import re

# Conan runs this file with its own Python, so the linters do not find these modules.
from conan import ConanFile  # type: ignore[import]
from conan.errors import ConanException, ConanInvalidConfiguration  # type: ignore[import]
from conan.tools.build import check_min_cppstd  # type: ignore[import]
from conan.tools.cmake import CMake, CMakeToolchain, cmake_layout  # type: ignore[import]
from conan.tools.files import copy, load  # type: ignore[import]
from conan.tools.system.package_manager import Apt  # type: ignore[import]

# These need all other components but rocksdb and postgres. Because they are named, a missing
# OpenSSL is an error, and RocksDB is not taken just because it is installed.
COMPONENTS = ["server", "client", "tls", "redis", "sim", "kubernetes"]
OPTIONAL = {"rocksdb": "librocksdb-dev", "postgres": "libpq-dev"}  # With their Debian packages.
DEBIAN_PACKAGES = ["pkg-config", "libabsl-dev", "libprotobuf-dev", "protobuf-compiler",
                   "libuv1-dev", "libssl-dev", "libcpp-httplib-dev", "nlohmann-json3-dev"]


class Clusterkit(ConanFile):  # type: ignore[misc]
    name = "clusterkit"
    description = "Membership, key ownership, failover and replication for C++ servers"
    license = "Apache-2.0"
    topics = ("cluster", "failover", "replication", "sharding")
    package_type = "static-library"
    settings = ("os", "arch", "compiler", "build_type")
    options = {"with_rocksdb": [True, False], "with_postgres": [True, False]}
    default_options = {"with_rocksdb": False, "with_postgres": False}
    exports_sources = ("CMakeLists.txt", "LICENSE", "cmake/*", "include/*", "proto/*", "src/*",
                       "tools/*")
    test_package_folder = "tests/conan"

    def set_version(self) -> None:
        text = load(self, os.path.join(self.recipe_folder, "CMakeLists.txt"))
        found = re.search(r"project\(clusterkit VERSION ([\d.]+)", text)
        if found is None:
            raise ConanException("CMakeLists.txt has no line project(clusterkit VERSION ...)")
        self.version = found[1]

    def options_taken(self) -> list[str]:
        return [name for name in OPTIONAL
                if self.options.get_safe(f"with_{name}")]  # type: ignore[attr-defined]

    def validate(self) -> None:
        if self.settings.get_safe("os") != "Linux":  # type: ignore[attr-defined]
            raise ConanInvalidConfiguration("clusterkit runs only on Linux")
        check_min_cppstd(self, 20)

    def system_requirements(self) -> None:
        # By default Conan only names the packages that are missing. Without apt it does nothing.
        Apt(self).install(DEBIAN_PACKAGES + [OPTIONAL[name] for name in self.options_taken()])

    def layout(self) -> None:
        cmake_layout(self)

    def generate(self) -> None:
        toolchain = CMakeToolchain(self)
        components = COMPONENTS + self.options_taken()
        toolchain.cache_variables["CLUSTERKIT_COMPONENTS"] = ";".join(components)
        for option in ("BUILD_TESTS", "BUILD_EXAMPLES", "BUILD_BENCH", "TOP", "WERROR"):
            toolchain.cache_variables[f"CLUSTERKIT_{option}"] = False
        toolchain.generate()

    def build(self) -> None:
        cmake = CMake(self)
        cmake.configure()
        cmake.build(target="libraries")

    def package(self) -> None:
        CMake(self).install()
        copy(self, "LICENSE", self.source_folder, os.path.join(self.package_folder, "licenses"))

    def package_info(self) -> None:
        # The installed clusterkit-config.cmake defines the targets and finds the system's
        # libraries, so Conan must not write a file of its own in that one's place.
        self.cpp_info.set_property("cmake_find_mode", "none")
        self.cpp_info.builddirs = [os.path.join("lib", "cmake", "clusterkit")]
