command: [software/bin/python, -u, worker.py]
topic: [jobs:3]
group:
  workers:
    config:
      share.auto.offset.reset: earliest
      share.isolation.level: read_committed
feed: topic:jobs
value: '{"id":{id},"customer":"acme"}'
expect: [file:exports.log]
