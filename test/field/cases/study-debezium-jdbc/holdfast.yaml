command: [bash, worker.sh]
env:
  REST_PORT: "{port}"
  JAVA_TOOL_OPTIONS: -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
reset: psql -c "drop table if exists orders; create table orders (id bigint primary key)"
topic: [orders:3]
feed: topic:orders
value: '{"schema":{"type":"struct","fields":[{"field":"id","type":"int64"}]},"payload":{"id":{id}}}'
dependency: [JDBC_URL]
expect: exec:psql -Atc "select id from orders"
# The study shares its machine, on which a start can take a minute.
start-timeout: 3m
