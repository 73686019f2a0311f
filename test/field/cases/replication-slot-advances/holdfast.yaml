processes:
  api:
    command: [software/bin/python, api.py, "{port}"]
    ready: tcp:{port}
  relay:
    command: [software/bin/python, relay.py]
dependency: [DATABASE_URL]
reset: psql -v ON_ERROR_STOP=1 -qf schema.sql
topic: [orders:3]
feed: http://127.0.0.1:{port}/orders
expect: topic:orders
