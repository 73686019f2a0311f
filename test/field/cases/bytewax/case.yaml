title: A running count in Bytewax
truth:
  inputs: topic:orders
  outputs: [topic:counts]
  form: count
variants:
  safe:
    verdict: passed
    files:
      bytewax.env: safe.env
  lossy:
    core: true
    verdict: failed
    harm: [missing]
    cause: The group keeps the offsets across a restart, but nothing keeps the count.
    causeCodes: [wrong-after-restart]
    files:
      bytewax.env: lossy.env
