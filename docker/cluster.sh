#!/bin/sh
# Runs three nodes and the control API in this container. The arguments are passed to `holdfast cluster up`, and take
# precedence over the options below.
set -eu

# As process 1, Node would not reap orphaned processes. With -s, tini also works under `docker run --init`.
exec tini -s -- holdfast cluster up --data-dir /var/lib/kafka/data --profile "${KAFKA_HOLDFAST_PROFILE:-durable}" \
  --host 0.0.0.0 --base-port 9092 --control-host 0.0.0.0 --control-port 9090 "$@"
