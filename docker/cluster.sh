#!/bin/sh
# Runs three nodes and the control API in this container. The arguments are passed to `holdfast cluster up`, and take
# precedence over the options below.
set -eu

if [ -z "${HOLDFAST_CONTROL_TOKEN-}" ]; then
  HOLDFAST_CONTROL_TOKEN=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
  export HOLDFAST_CONTROL_TOKEN
  echo "Generated a token for the control API: HOLDFAST_CONTROL_TOKEN=$HOLDFAST_CONTROL_TOKEN" >&2
fi

# As process 1, Node would not reap orphaned processes. With -s, tini also works under `docker run --init`.
exec tini -s -- holdfast cluster up --data-dir /var/lib/kafka/data --profile "${KAFKA_HOLDFAST_PROFILE:-durable}" \
  --host 0.0.0.0 --base-port 9092 --control-host 0.0.0.0 --control-port 9090 "$@"
