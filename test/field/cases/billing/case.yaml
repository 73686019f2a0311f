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
