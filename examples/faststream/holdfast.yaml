command: [software/bin/python, sink.py, "{brokers}", subscriber.json]
reset: psql -c "drop table if exists orders" -c "create table orders (id bigint)"
topic: [orders:3]
feed: topic:orders
expect: ['exec:psql -Atc "select id from orders"']
