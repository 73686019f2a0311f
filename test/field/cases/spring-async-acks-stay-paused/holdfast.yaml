command: [java, App]
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
topic: [orders:3]
feed: topic:orders
value: "{id}"
expect: ['stdout:handled (\S+)']
