processes:
  api:
    command: [software/bin/python, api.py, "${HTTP_PORT}"]
    ready: tcp:${HTTP_PORT}
  relay:
    command: [software/bin/python, relay.py]
topic: [orders:3]
feed: http://127.0.0.1:${FEED_PORT}/orders
expect: topic:orders
dependency: [DATABASE_URL]
reset: psql -c "drop table if exists orders, outbox; create table orders (id bigint); create table outbox (id bigserial primary key, order_id bigint, status text default 'pending')"
