title: An HTTP consumer that retries forever, with an Idempotency-Key
include: [../../shared/node]
needs: [http-service]
truth:
  inputs: topic:orders
  outputs: [file:service.log]
variants:
  correct:
    verdict: passed
  no-idempotency-key:
    core: true
    verdict: failed
    harm: [duplicated]
    cause: A retry or a redelivery charges the order again.
    causeCodes: [repeated-after-interruption, repeated-after-error]
    edits:
      payments.cjs:
        '"Idempotency-Key": `order-${order.id}`': ""
