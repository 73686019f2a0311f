title: An HTTP consumer that retries forever, with an Idempotency-Key
include: [../../shared/node]
needs: [http-service]
truth:
  inputs: topic:orders
  outputs: [file:service.log]
variants:
  correct:
    verdict: passed
  status-not-checked:
    verdict: failed
    harm: [missing]
    cause: An error status counts as a success.
    causeCodes: [committed-after-error]
    edits:
      payments.cjs:
        "!response.ok": "false"
  network-error-swallowed:
    verdict: failed
    harm: [missing]
    cause: A failed connection counts as a success.
    causeCodes: [committed-after-error]
    edits:
      payments.cjs:
        "() => charge(order)": "() => charge(order).catch((error) => { if (!(error instanceof TypeError)) throw error; })"
  no-idempotency-key:
    core: true
    verdict: failed
    harm: [duplicated]
    cause: A retry or a redelivery charges the order again.
    causeCodes: [repeated-after-interruption, repeated-after-error]
    edits:
      payments.cjs:
        '"Idempotency-Key": `order-${order.id}`': ""
