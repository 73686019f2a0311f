processes:
  api:
    command: [software/program, api, "127.0.0.1:{port}"]
    ready: tcp:{port}
  relay:
    command: [software/program, relay]
dependency: [DATABASE_URL]
reset: psql -qf schema.sql
topic: [orders:3]
feed: http://127.0.0.1:{port}/orders
value: '{"id":{id},"amount":25}'
expect: [topic:orders, 'exec:psql -Atc "select id from results"']
