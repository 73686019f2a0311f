command: [node, main.cjs]
env: { NO_COLOR: "1" }
instances: 2
reset: psql -c "drop table if exists orders; create table orders (id bigint)"
topic: [orders:3]
feed: topic:orders
dependency: [DATABASE_URL]
expect: exec:psql -Atc "select id from orders"
guarantee: at-least-once
