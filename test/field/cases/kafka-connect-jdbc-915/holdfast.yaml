processes:
  api:
    command: [software/bin/python, api.py, "${HTTP_PORT}"]
    ready: tcp:${HTTP_PORT}
  connector:
    command: [software/bin/python, connector.py]
topic: [orders:3]
feed: http://127.0.0.1:${FEED_PORT}/orders
expect: topic:orders
dependency: [DATABASE_URL]
reset: psql -v ON_ERROR_STOP=1 -qf schema.sql
