command: [java, shop.Billing, "{brokers}", streams.properties]
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
topic: [orders:2, invoices:2]
feed: topic:orders
expect: [topic:invoices]
guarantee: [exactly-once]
