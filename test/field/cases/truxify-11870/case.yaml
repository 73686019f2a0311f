title: An outbox relay, after Truxify
reports: ["https://github.com/KanishJebaMathewM/Truxify/pull/11870"]
blind: true
include: [../../shared/reenacted, ../../shared/plumbing, ../../shared/service]
needs: [postgres, http-recorder]
truth:
  inputs: file:accepted.log
  outputs: [topic:orders]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: The relay sends each event once. If the producer gives up, the event is marked as failed and never sent again.
    causeCodes: [dropped-after-error, dropped-without-output]
    note: "Trigger: a partition accepts no write for over ten seconds."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, from the report's description of the problem. The report gives
      no timeout. The producer gives up after ten seconds, and the project's client retries for over a
      minute. The real fix makes five attempts with exponential backoff, and the twin has no limit.
