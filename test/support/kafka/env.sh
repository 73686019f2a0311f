# shellcheck shell=bash disable=SC2034
# Where the tests keep Apache Kafka and the client libraries. The install scripts source this file.
CACHE=${CACHE:-$HOME/.cache/holdfast-peers}
KV=${KV:-4.4.0} # The version of Apache Kafka.
LIBS=$CACHE/kafka/libs-$KV
PY=$CACHE/venv/bin/python
mkdir -p "$CACHE"
