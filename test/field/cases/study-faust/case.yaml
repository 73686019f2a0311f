title: Faust with the config that its documents call safe
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  release:
    verdict: failed
    harm: [missing, duplicated]
    cause: Output is sent outside the transaction. findings.yaml has three more bugs.
    causeCodes: [exited-after-commit, repeated-after-interruption, committed-after-error]
