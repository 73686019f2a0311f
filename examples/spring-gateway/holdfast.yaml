processes:
  gateway:
    command: [java, shop.Gateway]
    ready: stdout:Started Gateway
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
topic: [orders:3]
feed: http://127.0.0.1:8080/orders
expect: [topic:orders]
