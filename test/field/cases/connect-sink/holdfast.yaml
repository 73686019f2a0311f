command:
  - java
  - org.apache.kafka.connect.cli.ConnectStandalone
  - worker.properties
  - connector.properties
env:
  CLASSPATH: software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
topic: [orders:3]
feed: topic:orders
expect: [file:orders.txt]
