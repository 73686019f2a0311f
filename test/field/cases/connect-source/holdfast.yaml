command:
  - java
  - org.apache.kafka.connect.cli.ConnectStandalone
  - worker.properties
  - connector.properties
env:
  CLASSPATH: software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
topic: [logs:3]
feed: file:app.log
expect: [topic:logs]
known:
  - principle: keep-working
    after: [write-rejection, record-too-large]
    reason: Connect kills a task at an error that it does not retry, and its worker lives on. An operator restarts the task.
