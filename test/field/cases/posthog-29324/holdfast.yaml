command: [software/bin/python, app.py]
topic: [events:3]
feed: file:events.jsonl
expect: topic:events
dependency: [DATABASE_URL]
reset: psql -c "drop table if exists jobs; create table jobs as select 'running' as status, 0::bigint as position"
