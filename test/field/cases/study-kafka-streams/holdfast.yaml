command: [java, shop.Billing, "{brokers}"]
instances: 2
env:
  CLASSPATH: .:software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djava.io.tmpdir=state
reset: rm -rf state && mkdir state
topic: [orders:2, invoices:2]
feed: topic:orders
expect: topic:invoices
guarantee: exactly-once
# The study shares its machine, on which a start can take a minute.
start-timeout: 3m
