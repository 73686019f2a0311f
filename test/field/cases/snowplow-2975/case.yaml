title: A stream enricher, after Snowplow
reports: ["https://github.com/snowplow/snowplow/issues/2975"]
blind: true
include: [../../shared/reenacted, ../../shared/plumbing, ../../shared/service]
truth:
  inputs: topic:in
  outputs: [topic:enriched]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: Auto-commit passes events whose output is still in the producer's queue, and the process then ends.
    causeCodes: [exited-after-commit]
    note: "Trigger: the process is killed after a commit, while its writes are delayed."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka. Both variants send a failed record again, and flush at SIGTERM.
      The twin commits a batch only after its output is acknowledged, as the thread proposes.
