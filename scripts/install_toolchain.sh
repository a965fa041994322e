#!/usr/bin/env bash
# Installs GCC 16 and CMake 4.4 from conda-forge into a directory, for a Debian whose own are older.
# Needs micromamba. Afterwards put DIRECTORY/bin at the front of PATH.
#
#   scripts/install_toolchain.sh DIRECTORY
#
# This compiler uses Debian's C library and Debian's other libraries. Its C++ library is its own, in
# DIRECTORY/gcc/lib, where the programs that it links look for it. DIRECTORY/bin also gets a script
# that runs Debian's clang++-22 with that C++ library.
set -euo pipefail
usage() { sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0"; }
case ${1:-} in -h | --help) usage; exit ;; esac
if [[ $# -ne 1 || -z $1 || $1 == -* ]]; then
  usage >&2
  exit 2
fi
if ! command -v micromamba >/dev/null; then
  printf 'install_toolchain: micromamba is missing: install it, and put it into PATH\n' >&2
  exit 2
fi

prefix=$(realpath --canonicalize-missing "$1")
# Each has a directory of its own. In a shared one, the compiler would find the OpenSSL and the
# libuv that CMake brings with it before it finds Debian's.
micromamba create --yes --quiet --prefix "$prefix/gcc" --channel conda-forge gxx=16
micromamba create --yes --quiet --prefix "$prefix/cmake" --channel conda-forge cmake=4.4
# CMake also searches its own directory for libraries. A program that links one of them would load
# CMake's OpenSSL instead of Debian's. CMake itself needs only the names with a version.
find "$prefix/cmake/lib" -maxdepth 1 -type l -name '*.so' -delete

mkdir -p "$prefix/bin"
ln --symbolic --force "$prefix"/cmake/bin/{cmake,ctest,cpack} "$prefix/gcc/bin/gcov" "$prefix/bin"
# Debian keeps some headers and all libraries in directories that are named for the architecture.
multiarch=$(uname --machine)-linux-gnu
# The toolchain brings its own zlib and zstd. With the old kind of search path, Debian's libraries
# would load those too, and miss Debian's security updates.
for compiler in gcc cc g++ c++; do
  printf '#!/usr/bin/env bash\nexec %q %s -idirafter %q -B%q -Wl,-rpath-link,%q "$@"\n' \
    "$prefix/gcc/bin/$compiler" '--sysroot=/ -Wl,--enable-new-dtags' \
    "/usr/include/$multiarch" "/usr/lib/$multiarch"{,} >"$prefix/bin/$compiler"
  chmod +x "$prefix/bin/$compiler"
done
printf '#!/usr/bin/env bash\nexec /usr/bin/clang++-22 %q %s %q %s "$@"\n' \
  "--gcc-install-dir=$(dirname "$("$prefix/bin/g++" -print-libgcc-file-name)")" \
  --start-no-unused-arguments "-Wl,-rpath,$prefix/gcc/lib" --end-no-unused-arguments \
  >"$prefix/bin/clang++-22"
chmod +x "$prefix/bin/clang++-22"
printf 'install_toolchain: done; for your own builds, put %s at the front of PATH\n' "$prefix/bin"
