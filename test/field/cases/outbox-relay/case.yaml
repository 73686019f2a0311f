title: An HTTP service with a transactional outbox, and its kafka-go relay
include: [../../shared/go]
needs: [postgres]
truth:
  inputs: exec:psql -Atc "select id from results"
  outputs: [topic:orders]
  countsDiffer: Every stored row needs its event, also if its request has failed.
variants:
  correct:
    core: true
    verdict: passed
  cursor:
    core: true
    verdict: failed
    harm: [missing]
    cause: A row that commits late is overtaken by the cursor, and never published.
    causeCodes: [dropped-after-late-write]
  dual:
    core: true
    verdict: failed
    harm: [missing]
    cause: The service stores the row and then publishes. If that fails, the row stays without an event.
    causeCodes: [dual-write]
    description:
      processes:
        api:
          command: [software/program, api, "127.0.0.1:{port}"]
          ready: tcp:{port}
