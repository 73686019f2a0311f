command: [software/program]
topic: [jobs:3]
group:
  workers:
    config:
      share.auto.offset.reset: earliest
      share.isolation.level: read_committed
feed: topic:jobs
value: '{"id":{id},"customer":"acme"}'
dependency: [SERVICE_URL]
expect: [file:service.log]
