title: poll() returns no more records although the partition has lag
component: kafka-python 3.0.5
reports: ["https://github.com/dpkp/kafka-python/issues/3106"]
truth:
  inputs: topic:orders
  outputs: ['stdout:handled (\S+)']
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [stalled]
    cause: >-
      The metadata has a newer leader epoch than the last fetched record, so the partition awaits
      offset validation. That never ends.
    causeCodes: [silent-without-output]
    note: >-
      With trigger.json, the client repeats OffsetForLeaderEpoch and does not fetch the partition. It can
      leave that loop by itself within the recovery timeout, probably through a race between its threads, and
      the run then passes. That happens on Holdfast, while the same plan fails as stalled on Apache Kafka.
  fixed:
    verdict: passed
    note: Since 3.0.6, the consumer tracks the current leader epoch as well as the record's (#3107).
    edits:
      requirements.txt:
        "kafka-python==3.0.5": "kafka-python==3.0.13"
