title: FastStream with the config that its documents call safe
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ["exec:psql -Atc 'select id from orders'"]
variants:
  release:
    verdict: failed
    harm: [stalled]
    cause: aiokafka repeats ListOffsets at a former leader, or raises an old Heartbeat error at every poll.
    causeCodes: [silent-without-output, silent-after-error, looping-after-error]
