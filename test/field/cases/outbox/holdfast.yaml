command: [software/bin/python, outbox.py]
topic: [orders:3, invoices:3]
feed: topic:orders
expect: [topic:invoices]
reset: psql -c "drop table if exists outbox; create table outbox (id bigserial primary key, invoice text)"
dependency: [DATABASE_URL]
