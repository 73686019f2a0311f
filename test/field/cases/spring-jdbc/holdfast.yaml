command: [java, shop.Warehouse]
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
reset: psql -c "drop table if exists orders; create table orders (id bigint)"
topic: [orders:3]
feed: topic:orders
dependency: [JDBC_URL]
expect: ['exec:psql -Atc "select id from orders"']
