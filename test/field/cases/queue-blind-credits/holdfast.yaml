command: [software/bin/python, -u, worker.py]
topic: [jobs:3]
group:
  workers:
    config:
      share.auto.offset.reset: earliest
      share.isolation.level: read_committed
feed: topic:jobs
value: '{"id":{id},"customer":"acme"}'
reset: psql -c "drop table if exists credits; create table credits (id bigint not null, points int not null); create index on credits (id)"
dependency: [DATABASE_URL]
expect: ['exec:psql -Atc "select id from credits"']
guarantee: [exactly-once]
