title: A consumer never fetches from a partition again
component: librdkafka 2.5.0
reports:
  - https://github.com/confluentinc/librdkafka/issues/4804
  - https://github.com/confluentinc/librdkafka/pull/4901
truth:
  inputs: topic:orders
  outputs: ['stdout:handled (\S+)']
variants:
  buggy:
    verdict: failed
    exploration: missed
    harm: [stalled]
    cause: >-
      A partition is absent from the metadata for a while, and returns with the same leader and
      leader epoch. The client never assigns it to that leader again.
    causeCodes: [silent-without-output]
    note: >-
      All partitions stay on the internal broker. The report names producers and consumers, but a producer
      does not stall: it discards an absent partition's leader epoch.
  fixed:
    verdict: passed
    note: librdkafka 2.8.0 migrates a partition to a leader with an unchanged leader epoch.
    edits:
      requirements.txt:
        "confluent-kafka==2.5.0": "confluent-kafka==2.8.0"
