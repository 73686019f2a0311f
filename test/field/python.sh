#!/bin/bash
# Prints the path of the Python interpreter for the application in the working directory.
# That is python3, unless the file .python-version names a release. A missing release is installed from conda-forge.
set -euo pipefail
. "$(dirname "$0")/../support/kafka/env.sh"
version=3
[ ! -f .python-version ] || version=$(cat .python-version)

# Debian's Python cannot create a virtual environment without the package of ensurepip.
"python$version" -c 'import ensurepip, sys; print(sys.executable)' 2>/dev/null && exit
if [ ! -f .python-version ] || ! command -v micromamba >/dev/null; then
  echo "Cannot find python$version with the module ensurepip. Install it." >&2
  exit 1
fi

prefix=$CACHE/python-$version
exec 9>"$prefix.lock"
flock 9
if [ ! -f "$prefix/.done" ]; then
  rm -rf "$prefix"
  micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge "python=$version" >&2 9>&-
  touch "$prefix/.done"
fi
echo "$prefix/bin/python$version"
