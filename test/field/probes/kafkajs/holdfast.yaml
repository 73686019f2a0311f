command: [node, probe.mjs]
topic: [orders:3]
feed: topic:orders
reset: psql -c "create table orders (id bigint primary key)"
dependency: [DATABASE_URL]
expect: ['exec:psql -Atc "select id from orders"', "webhook:CARRIER_URL"]
