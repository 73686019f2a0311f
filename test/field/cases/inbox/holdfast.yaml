command: [software/program]
feed: topic:orders
value: '{"id":{id},"amount":25}'
dependency: [DATABASE_URL]
reset: psql -qf schema.sql
expect: ['exec:psql -Atc "select id from results"']
guarantee: [idempotent]
