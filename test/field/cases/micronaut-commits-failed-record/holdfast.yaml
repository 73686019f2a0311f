command: [java, shop.App]
env:
  CLASSPATH: software/classes:software/libs/*
  JAVA_TOOL_OPTIONS: -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
topic: [orders:3]
feed: topic:orders
reset: psql -c "drop table if exists orders, inbox; create table orders (id bigint); create table inbox (id bigint primary key)"
dependency: [JDBC_URL]
expect: ['exec:psql -Atc "select id from orders"']
