title: A source that reads in syncs, after Airbyte
reports: ["https://github.com/airbytehq/airbyte/pull/19587"]
blind: true
include: [../../shared/reenacted, ../../shared/plumbing, ../../shared/service]
truth:
  inputs: topic:in
  outputs: [file:destination.jsonl]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: A sync that has exceeded its limit discards the records of its last poll, and then commits the consumer's position.
    causeCodes: [committed-without-output, committed-without-fault]
    note: "Trigger: one sync collects over 1,000 records, and its next poll returns more."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka. The limit is a hundredth of the default, because the feed is
      slow. The consumer stays open between syncs, and commits only after the write. The twin keeps
      each poll before it checks the limit, like the real fix.
