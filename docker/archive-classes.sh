#!/bin/sh
# archive-classes.sh SERVER_PROPERTIES: archives the classes that kafka-topics loads (class data sharing), while the image is
# built. Health checks start such a tool every few seconds. The archive takes 25 MB, and halves the CPU time of each start.
set -eu

# The JVM compares each jar's modification time with the archive's. Docker's build cache ignores those times, so fix them.
touch --date=2020-01-01 /opt/kafka/libs/*.jar
jars=$(printf '%s\n' /opt/kafka/libs/*.jar | paste -s -d :)

# The tool needs a broker. Kafka's own is among the jars, and unlike Holdfast it keeps this layer independent of the sources.
java -cp "$jars" kafka.tools.StorageTool format --standalone --cluster-id YXJjaGl2ZS1jbGFzc2VzMQ --config "$1" >/dev/null
java -cp "$jars" kafka.Kafka "$1" >/dev/null 2>&1 &
/opt/java/bin/java -XX:DumpLoadedClassList=/tmp/classes -cp "$jars" org.apache.kafka.tools.TopicCommand \
  --bootstrap-server localhost:9092 --create --topic training 2>/tmp/log || { tail /tmp/log >&2 && exit 1; }
kill -9 $!

# The JVM uses the whole archive only if it has the same native access as in kafka/jvm.options.
/opt/java/bin/java -Xshare:dump -XX:+UseSerialGC --enable-native-access=ALL-UNNAMED \
  -XX:SharedClassListFile=/tmp/classes -cp "$jars" >/dev/null
