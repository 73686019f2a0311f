#!/usr/bin/env bash
# npm run test:e2e:newest-node: runs the integration suite, including its brokers, on a newer Node than the installed one.
# That version comes from the npm package `node`.
set -euo pipefail
cd "$(dirname "$0")/../.."
version=26.10.0
folder=$HOME/.cache/holdfast-peers/node-$version
[ -x "$folder/node_modules/node/bin/node" ] || npm install --silent --no-audit --no-fund --prefix "$folder" "node@$version"
PATH=$folder/node_modules/node/bin:$PATH
echo "Node $(node --version)"
exec node node_modules/vitest/vitest.mjs run --project integration
