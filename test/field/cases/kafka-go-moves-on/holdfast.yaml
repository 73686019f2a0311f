command: [software/program]
topic: [orders:3]
feed: topic:orders
reset: psql -c "drop table if exists orders, inbox; create table orders (id bigint); create table inbox (id bigint primary key)"
dependency: [DATABASE_URL]
expect: ['exec:psql -Atc "select id from orders"']
# kafka-go delivers transaction markers as records, which the fixed twin tries to store forever.
# That stall ends the run, so an entry of `known` for it would make the run inconclusive.
skip: [aborted-input]
