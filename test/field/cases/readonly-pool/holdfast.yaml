command: [node, sink.cjs]
topic: [orders:3]
feed: topic:orders
reset: psql -c "drop table if exists orders; create table orders (id bigint primary key)"
dependency: [DATABASE_URL]
expect: ['exec:psql -Atc "select id from orders"']
