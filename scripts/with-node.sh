#!/usr/bin/env bash
# Runs a command with a major version of Node first on the PATH. Unless the installed Node has that version, it is
# downloaded once, as the npm package `node`.
#
#   with-node.sh MAJOR COMMAND...
set -euo pipefail
major=$1
shift
case $major in
  24) version=24.24.0 ;; # The LTS release that the image and the artifacts carry.
  26) version=26.10.0 ;; # The newest release.
  *) echo "with-node.sh: Node $major is not known; choose 24 or 26." >&2 && exit 2 ;;
esac

if [[ $(node --version) != "v$major".* ]]; then
  folder=${CACHE:-$HOME/.cache/holdfast-peers}/node-$version
  package=$folder/node_modules/node
  [ -x "$package/bin/node" ] || npm install --silent --no-audit --no-fund --prefix "$folder" "node@$version" >&2
  # Use the executable in the platform's own package, which also has the license that the artifacts must include.
  executables=("$package"/node_modules/node-*/bin/node)
  PATH=$(dirname "${executables[0]}"):$PATH
  [ "$(node --version)" = "v$version" ] || { echo "with-node.sh: $folder is incomplete; delete it." >&2 && exit 1; }
fi
exec "$@"
