command: [software/program]
feed: topic:orders
value: '{"id":{id},"amount":25}'
dependency: [REDIS_URL]
expect: [webhook:PARTNER_URL]
guarantee: [idempotent]
