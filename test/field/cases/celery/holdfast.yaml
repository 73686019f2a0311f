command: [software/bin/celery, -A, tasks, worker, --without-mingle, --without-gossip]
env:
  C_FORCE_ROOT: "1"
topic: [orders:3]
feed: topic:orders
# A task message, as kombu writes it to Kafka.
value: >-
  {"body":"[[{id}],{},{}]","content-type":"application/json","content-encoding":"utf-8",
  "headers":{"task":"store","id":"task-{id}","order":{"id":{id}}},
  "properties":{"delivery_tag":"tag-{id}","delivery_info":{"exchange":"","routing_key":"orders"}}}
dependency: [REDIS_URL]
expect: ['exec:redis-cli -u "$REDIS_URL" lrange orders 0 -1']
