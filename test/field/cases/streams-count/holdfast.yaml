command: [java, shop.Count, "{brokers}", streams.properties]
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
topic: [orders:2, counts:1]
feed: topic:orders
check: python3 check.py
guarantee: [exactly-once]
