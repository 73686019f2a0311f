#!/bin/bash
# Connect never restarts a failed task. This loop does, as Strimzi's autoRestart would.
connector=http://127.0.0.1:$REST_PORT/connectors/warehouse
while sleep 3; do
  curl -s "$connector/status" | grep -q '"FAILED"' && curl -s -o /dev/null -X POST "$connector/restart?includeTasks=true&onlyFailed=true"
done &

exec java -cp '.:software/libs/*' org.apache.kafka.connect.cli.ConnectStandalone worker.properties connector.properties
