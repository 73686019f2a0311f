command: [software/program]
feed: topic:orders
value: '{"id":{id},"amount":25}'
dependency: [DATABASE_URL]
reset: psql -qf schema.sql
key: "{key}"
check: python3 latest.py
