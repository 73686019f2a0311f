command: [java, -jar, software/quarkus-app/quarkus-run.jar]
instances: 2
env:
  JAVA_TOOL_OPTIONS: -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
topic: [orders:4, invoices:3]
feed: topic:orders
expect: topic:invoices
