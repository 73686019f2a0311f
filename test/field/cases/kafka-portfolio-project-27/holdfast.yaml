command: [software/bin/python, app.py]
topic: [in:3]
feed: topic:in
expect: exec:psql -Atc "select id from events"
dependency: [DATABASE_URL]
reset: psql -c "drop table if exists events; create table events (dedup_key text primary key, id bigint)"
