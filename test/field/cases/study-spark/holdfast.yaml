command:
  [java, "-Djava.io.tmpdir=state-{job}", shop.Billing, "{brokers}", "state-{job}/checkpoints"]
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: >-
    -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dlog4j2.configurationFile=log4j2.properties
    --add-opens=java.base/sun.nio.ch=ALL-UNNAMED --add-opens=java.base/java.nio=ALL-UNNAMED
    --add-opens=java.base/java.lang.invoke=ALL-UNNAMED --add-opens=java.base/sun.util.calendar=ALL-UNNAMED
reset: rm -rf state-{job} && mkdir state-{job}
start-timeout: 4m
topic: [orders:2, invoices:2]
feed: topic:orders
expect: topic:invoices
