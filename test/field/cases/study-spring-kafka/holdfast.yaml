command: [java, shop.Billing]
instances: 2
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
topic: [orders:4, invoices:3]
feed: topic:orders
expect: topic:invoices
guarantee: exactly-once
