#!/usr/bin/env bash
# npm run test:e2e:newest-node: the integration suite, and the brokers that it starts, on a newer Node than the one that is
# installed. The npm package `node` brings it.
set -euo pipefail
cd "$(dirname "$0")/../.."
version=26.10.0
folder=$HOME/.cache/holdfast-peers/node-$version
[ -x "$folder/node_modules/node/bin/node" ] || npm install --silent --no-audit --no-fund --prefix "$folder" "node@$version"
PATH=$folder/node_modules/node/bin:$PATH
echo "Node $(node --version)"
exec node node_modules/vitest/vitest.mjs run --project integration
