command: [node, billing.cjs]
topic: [orders:3, invoices:3]
feed: topic:orders
reset: rm -f outbox.*; psql -qc "drop table if exists outbox; create table outbox (id text primary key, leased_until bigint not null)"
expect: [topic:invoices]
