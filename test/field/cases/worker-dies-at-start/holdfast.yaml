command: [software/bin/python, app.py]
topic: [in:3]
feed: topic:in
expect: exec:psql "$DATABASE_URL" -Atc 'select id from done'
reset: psql -c "drop table if exists done, offsets; create table done (id bigint); create table offsets (part int primary key, next bigint)"
allow: [server-without-fault] # The original runs inside its database.
