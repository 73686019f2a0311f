command:
  [java, "-Djava.io.tmpdir=state-{job}", shop.Billing, "{brokers}", "state-{job}/checkpoints"]
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: >-
    -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
    -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -Dorg.slf4j.simpleLogger.showDateTime=true
    -Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS -Dorg.slf4j.simpleLogger.log.org.apache.flink.metrics=error
reset: rm -rf state-{job} && mkdir state-{job}
start-timeout: 4m
topic: [orders:2, invoices:2]
feed: topic:orders
expect: topic:invoices
guarantee: exactly-once
known:
  - principle: keep-working
    after: [write-rejection]
    reason: The embedded TaskManager exits at a rejected write, and its process lives on. A real cluster starts another TaskManager.
