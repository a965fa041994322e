#!/usr/bin/env bash
# Builds the Conan package against the system's libraries, without any remote, and runs the program
# in tests/conan against the package. Needs micromamba, which gets Conan from conda-forge. Conan's
# cache is build/conan, so your own cache and profiles stay as they are.
#
#   scripts/conan.sh [argument of conan create]...
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."

if ! command -v micromamba >/dev/null; then
  printf 'conan: micromamba is missing: install it, and put it into PATH\n' >&2
  exit 2
fi
scripts/install_deps.sh
# shellcheck source=toolchain.sh
source scripts/toolchain.sh
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/clusterkit/conan
action=create
if [[ -d $prefix/conda-meta ]]; then action=update; fi
micromamba "$action" --yes --quiet --prefix "$prefix" --channel conda-forge conan

# The environment is not activated, because CMake would then find its libraries.
conan=$prefix/bin/conan
export CONAN_HOME=$PWD/build/conan PYTHONDONTWRITEBYTECODE=1
rm -rf "$CONAN_HOME"
"$conan" --version
"$conan" profile detect -vwarning >/dev/null
# Conan refuses a compiler that is newer than its own list, as GCC 16 is for Conan 2.26.
printf 'compiler: {gcc: {version: ["%s"]}}\n' "$(g++ -dumpversion | cut -d. -f1)" \
  >"$CONAN_HOME/settings_user.yml"

# With the flags of the preset `release`, ccache has the objects of scripts/build.sh already.
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1 CCACHE_COMPILERCHECK='%compiler% --version'
as_release='{"CMAKE_CXX_FLAGS": "", "CMAKE_CXX_FLAGS_RELEASE": "-O2 -DNDEBUG",
             "CLUSTERKIT_WERROR": "ON"}'
"$conan" create . --no-remote --settings compiler.cppstd=20 --options '&:with_rocksdb=True' \
  --conf tools.cmake.cmaketoolchain:generator=Ninja \
  --conf "tools.cmake.cmaketoolchain:extra_variables=${as_release//$'\n'/}" \
  --conf "tools.build:jobs=${CMAKE_BUILD_PARALLEL_LEVEL:-$(nproc)}" "$@"
