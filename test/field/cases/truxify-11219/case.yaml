title: Two consumer groups with a registry of processed events, after Truxify
reports:
  - https://github.com/KanishJebaMathewM/Truxify/issues/11219
  - https://github.com/KanishJebaMathewM/Truxify/pull/11662
blind: true
include: [../../shared/reenacted, ../../shared/plumbing, ../../shared/service]
needs: [postgres]
truth:
  inputs: topic:in
  outputs: ['exec:psql -Atc "select id from orders intersect select id from notifications"']
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: The registry's key has no consumer group, so the first group that claims an event makes the other skip it.
    causeCodes: [committed-without-fault]
    note: "Trigger: any event, without a fault."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka and two of the four groups, each in its own process. A claim and
      its effect are one statement. The twin adds the group to the key, like the real fix.
