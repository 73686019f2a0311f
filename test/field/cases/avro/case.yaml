title: An Avro pipeline with the schema registry
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
  form: avro
variants:
  safe:
    verdict: passed
    files:
      billing.json: safe.json
  lossy:
    verdict: failed
    harm: [missing]
    cause: A record whose schema cannot be fetched is skipped as invalid.
    causeCodes: [committed-after-error]
    files:
      billing.json: lossy.json
