command: [software/bin/python, -u, worker.py]
topic: [jobs:3]
group:
  workers:
    config:
      share.auto.offset.reset: earliest
      share.isolation.level: read_committed
      share.record.lock.duration.ms: 15000
feed: topic:jobs
dependency: [SERVICE_URL]
expect: [file:service.log]
