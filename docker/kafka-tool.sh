#!/bin/sh
# Runs the Kafka tool by whose name this script was called, such as kafka-topics.sh. See link-kafka-paths.sh.
exec node /opt/holdfast/bin/kafka-tool "$(basename "$0" .sh)" "$@"
