#!/usr/bin/env bash
# Records the bytes of Confluent's serializers in python.json and javascript.json. Needs Python 3 and npm.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r "$here"/record.{py,cjs} "$here"/../schemas/* "$work"
cd "$work"

python3 -m venv venv
venv/bin/pip install -q 'confluent-kafka[avro,protobuf,json]==2.16.1' grpcio-tools
venv/bin/python -m grpc_tools.protoc -I. --python_out=. --include_imports -o order.pb order.proto common/money.proto
venv/bin/python record.py >"$here/python.json"

npm install --silent --ignore-scripts @confluentinc/schemaregistry@1.10.1
node record.cjs >"$here/javascript.json"
