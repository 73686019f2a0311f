title: An event projection, after kafka-portfolio-project
reports: ["https://github.com/noelwschneider/kafka-portfolio-project/issues/27"]
blind: true
include: [../../shared/reenacted, ../../shared/plumbing, ../../shared/service]
needs: [postgres]
truth:
  inputs: topic:in
  outputs: ['exec:psql -Atc "select id from events"']
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: The projection recognizes a duplicate by topic, partition and offset. When a new event gets an offset that was used before, it is skipped.
    causeCodes: [committed-without-output]
    note: "Trigger: the topic loses its data and starts again at offset 0, while the database keeps its rows."
  fixed:
    verdict: passed
    note: Re-enacted with confluent-kafka. The twin recognizes a duplicate by the event's id.
