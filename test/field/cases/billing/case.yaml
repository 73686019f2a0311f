title: A kafkajs pipeline that commits after the acknowledgement
include: [../../shared/node]
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  correct:
    verdict: passed
  send-not-awaited:
    core: true
    verdict: failed
    harm: [missing]
    cause: The offset is committed while the send is in flight, and a failed send is only logged.
    causeCodes: [exited-after-commit, committed-after-error]
    edits:
      billing.cjs:
        "await bill(order);": "bill(order).catch(console.error);"
  async-for-each:
    verdict: failed
    harm: [missing]
    cause: The batch is committed while its sends are in flight.
    causeCodes: [exited-after-commit]
    edits:
      billing.cjs:
        "for (const order of batch.messages) {": "batch.messages.forEach(async (order) => {"
        "await heartbeat();\n  }": "});"
  leader-acknowledgement-only:
    verdict: failed
    harm: [missing]
    cause: With acks=1, the leader fails before a follower has the record.
    causeCodes: [unreplicated-tail, deposed-leader, leader-lost-power, only-copy-failed]
    edits:
      billing.cjs:
        "acks: -1": "acks: 1"
