command:
  [java, -XX:TieredStopAtLevel=1, -XX:+UseSerialGC, -cp, "software/classes:software/libs/*", Probe]
topic: [orders:3]
feed: topic:orders
expect: topic:invoices
