command: [java, shop.Billing, "{brokers}"]
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: >-
    -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
    -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -Dorg.slf4j.simpleLogger.showDateTime=true
    -Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS
topic: [orders:2, invoices:2]
feed: topic:orders
expect: topic:invoices
guarantee: exactly-once
