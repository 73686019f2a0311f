#!/usr/bin/env bash
# Runs a command with a release line of Node first on the PATH. Unless the installed Node belongs to it, it is
# downloaded once, as the npm package `node`.
#
#   with-node.sh 20.19|24|26 COMMAND...
set -euo pipefail
line=$1
shift
case $line in
  20.19) version=20.19.0 ;; # The oldest release that package.json allows.
  24) version=24.24.0 ;; # The LTS release that the image and the artifacts carry.
  26) version=26.10.0 ;; # The newest release.
  *) echo "with-node.sh: Node $line is not known; choose 20.19, 24 or 26." >&2 && exit 2 ;;
esac

if [[ $(node --version) != "v$line".* ]]; then
  folder=${CACHE:-$HOME/.cache/holdfast-peers}/node-$version
  package=$folder/node_modules/node
  [ -x "$package/bin/node" ] || npm install --silent --no-audit --no-fund --prefix "$folder" "node@$version" >&2
  # Use the executable in the platform's own package, which also has the license that the artifacts must include.
  executables=("$package"/node_modules/node-*/bin/node)
  PATH=$(dirname "${executables[0]}"):$PATH
  [ "$(node --version)" = "v$version" ] || { echo "with-node.sh: $folder is incomplete; delete it." >&2 && exit 1; }
fi
exec "$@"
