title: A Spring pipeline in two instances
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  safe:
    verdict: passed
    files:
      application.properties: safe.properties
  lossy:
    verdict: failed
    harm: [missing]
    cause: The broker rejects the output ten times in a row, and the default error handler commits the input.
    causeCodes: [committed-after-error]
    files:
      application.properties: lossy.properties
