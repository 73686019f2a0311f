#!/bin/bash
# Connect never restarts a failed task. This loop does, as Strimzi's autoRestart would.
connector=http://127.0.0.1:$REST_PORT/connectors/outbox
while sleep 3; do
  curl -s "$connector/status" | grep -q '"FAILED"' && curl -s -o /dev/null -X POST "$connector/restart?includeTasks=true&onlyFailed=true"
done &

# Debezium takes the host and the port as separate settings.
address=${DATABASE_URL#*@}
address=${address%/*}
export DATABASE_HOST=${address%:*} DATABASE_PORT=${address#*:}
exec java -cp '.:software/libs/*' org.apache.kafka.connect.cli.ConnectDistributed worker.properties
