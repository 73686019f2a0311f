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
  - finding: stalled
    cause: silent-after-error
    step: write-rejection
    reason: &dead-task Connect kills a task at an error that it does not retry, and its worker lives on. An operator restarts the task.
  - finding: stalled
    cause: silent-without-output
    step: record-too-large
    reason: *dead-task
