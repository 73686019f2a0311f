title: A pipeline commits input whose output was never delivered
component: Quix Streams 2.4.2
reports: ["https://github.com/quixio/quix-streams/pull/333"]
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [missing]
    cause: An output record is not delivered. The library does not check delivery reports, and commits offsets automatically.
    causeCodes: [committed-after-error]
  fixed:
    verdict: passed
    note: A checkpoint flushes the producer and checks the delivery reports before it commits offsets.
    edits:
      requirements.txt:
        "quixstreams==2.4.2": "quixstreams==2.11.1"
