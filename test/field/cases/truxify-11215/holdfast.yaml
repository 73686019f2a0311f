processes:
  api:
    command: [software/bin/python, api.py, "{port}"]
    ready: tcp:{port}
  relay:
    command: [software/bin/python, relay.py]
topic: [orders:3]
feed: http://127.0.0.1:{port}/orders
expect:
  - exec:psql -Atc "select id from orders"
  - topic:orders
dependency: [DATABASE_URL]
reset: psql -c "drop table if exists orders, outbox; create table orders (id bigint); create table outbox (id bigserial primary key, order_id bigint, published boolean default false)"
