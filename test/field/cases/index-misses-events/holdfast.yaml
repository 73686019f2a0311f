command: [software/bin/python, app.py]
topic: [in:3]
feed: topic:in
expect: exec:psql -Atc "select id from events"
reset: psql -c "drop table if exists events; create table events (id numeric primary key)"
dependency: [DATABASE_URL]
