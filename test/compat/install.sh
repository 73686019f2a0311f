#!/bin/bash
# Installs pinned versions of the clients that test/support/kafka/setup.sh does not. Idempotent.
set -e
cd "$(dirname "$0")"
. ../support/kafka/env.sh
AIOKAFKA=0.15.0

"$PY" -c "import aiokafka, cramjam, sys; sys.exit(aiokafka.__version__ != '$AIOKAFKA')" 2>/dev/null ||
  "$CACHE/venv/bin/pip" install -q "aiokafka[lz4,snappy,zstd]==$AIOKAFKA"

# For startup/slow-lookup.c.
echo "#include <netdb.h>" | cc -E - >/dev/null 2>&1 || bash ../support/apt.sh install gcc libc6-dev

for client in franz-go kafka-go sarama; do
  bash ../support/build-go.sh "$client" "$CACHE/compat-$client"
done
