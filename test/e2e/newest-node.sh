#!/usr/bin/env bash
# Runs the integration suite, including its brokers, on a newer Node than the installed one.
set -euo pipefail
cd "$(dirname "$0")/../.."
PATH=$(bash test/e2e/install-newest-node.sh):$PATH
echo "Node $(node --version)"
exec node node_modules/vitest/vitest.mjs run --project integration
