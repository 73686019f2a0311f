processes:
  orders:
    command: [software/bin/python, app.py, orders]
  notifications:
    command: [software/bin/python, app.py, notifications]
topic: [in:3]
feed: topic:in
expect:
  - exec:psql -Atc "select id from orders"
  - exec:psql -Atc "select id from notifications"
dependency: [DATABASE_URL]
reset: psql -c "drop table if exists orders, notifications, processed_events; create table orders (id bigint); create table notifications (id bigint); create table processed_events (scope text, event_id bigint, primary key (scope, event_id))"
