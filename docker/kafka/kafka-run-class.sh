#!/bin/sh
# kafka-run-class CLASS [ARGUMENT]...: runs a class of Kafka's jars or of CLASSPATH. Kafka's broker is replaced by Holdfast.
set -euf
. /opt/holdfast/docker/kafka/common.sh

while :; do
  case ${1-} in
    -D* | -Xmx*) export KAFKA_OPTS="${KAFKA_OPTS-} $1" && shift ;;
    -*) fail "Holdfast's version does not support the option $1. Before the class, it takes only -D and -Xmx." ;;
    *) break ;;
  esac
done
[ $# -gt 0 ] || fail "Usage: kafka-run-class CLASS [ARGUMENT]..."
class=$1
shift

case $class in
  kafka.Kafka) exec kafka-server-start "$@" ;;
  kafka.tools.StorageTool) exec kafka-storage "$@" ;;
  *.JmxTool) exec kafka-jmx ;;
  org.apache.kafka.connect.*) exec connect-distributed ;;
  kafka.admin.* | kafka.tools.*)
    script=$(grep -m 1 "\.${class##*.}\$" $SCRIPTS/tools.txt | cut -d ' ' -f 1)
    [ -z "$script" ] || fail "Kafka 4 has moved the class $class. Use $script."
    ;;
esac

exec_java "$class" "$@"
