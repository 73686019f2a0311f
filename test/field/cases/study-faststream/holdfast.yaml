command: [software/bin/python, warehouse.py]
instances: 2
reset: psql -c "drop table if exists orders" -c "create table orders (id bigint)"
topic: [orders:3]
feed: topic:orders
dependency: [DATABASE_URL]
expect: ['exec:psql -Atc "select id from orders"']
