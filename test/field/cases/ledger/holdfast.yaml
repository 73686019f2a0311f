command: [node, ledger.cjs]
topic: [orders:3]
feed: topic:orders
reset: psql -c "drop table if exists orders, inbox; create table orders (id bigint); create table inbox (id bigint primary key)"
dependency: [DATABASE_URL]
expect: ['exec:psql -Atc "select id from orders"']
guarantee: [exactly-once]
known:
  - principle: drop-aborted
    after: [input]
    reason: kafkajs delivers some records of aborted transactions that overlap.
