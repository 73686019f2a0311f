command: [java, shop.Billing]
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
topic: [orders:3, invoices:3]
feed: topic:orders
expect: [topic:invoices]
guarantee: [skips-invalid]
