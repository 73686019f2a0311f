command: [java, Worker]
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
topic: [jobs:3]
group:
  workers:
    config:
      share.auto.offset.reset: earliest
      share.isolation.level: read_committed
      share.record.lock.duration.ms: 15000
feed: topic:jobs
dependency: [SERVICE_URL]
expect: [file:service.log]
guarantee: [idempotent]
