title: A command router, after Eclipse Hono
reports: ["https://github.com/eclipse-hono/hono/issues/2480"]
blind: true
include: [../../shared/reenacted, ../../shared/plumbing]
truth:
  inputs: topic:in
  outputs: [topic:internal]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: Auto-commit passes a command whose forwarded record has not been acknowledged, and the process then ends.
    causeCodes: [exited-after-commit]
    note: "Trigger: the internal topic rejects records for six seconds, and the process is killed."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka. The report gives no parameters, so the commit interval is the
      default of five seconds. The twin commits after the acknowledgement, like the real fix.
