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
  leader-acknowledgement-only:
    verdict: failed
    harm: [missing]
    cause: With acks=1, the leader fails before a follower has the record.
    causeCodes: [unreplicated-tail, deposed-leader, leader-lost-power, only-copy-failed]
    edits:
      billing.cjs:
        "acks: -1": "acks: 1"
