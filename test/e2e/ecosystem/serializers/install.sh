#!/bin/bash
# Installs pinned versions of Confluent's serializers in the cache folder. Idempotent.
set -euo pipefail
cd "$(dirname "$0")"
. ../../../support/kafka/env.sh
PYTHON_PACKAGES=("confluent-kafka[avro,json,protobuf]==2.17.0" grpcio-tools==1.86.1)
NODE_PACKAGES=(@confluentinc/schemaregistry@1.10.1)
folder=$CACHE/serializers
wanted="${PYTHON_PACKAGES[*]} ${NODE_PACKAGES[*]}"
[ "$(cat "$folder/.done" 2>/dev/null)" != "$wanted" ] || exit 0

rm -rf "$folder"
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q "${PYTHON_PACKAGES[@]}"
npm install --loglevel error --no-audit --no-fund --ignore-scripts --prefix "$folder" "${NODE_PACKAGES[@]}"
echo "$wanted" > "$folder/.done"
