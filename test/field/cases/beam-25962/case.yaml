title: A source that reads partitions in bundles, after Apache Beam
reports:
  - https://github.com/apache/beam/issues/25962
  - https://github.com/apache/beam/pull/26142
blind: true
include: [../../shared/node]
needs: [http-service]
truth:
  inputs: topic:in
  outputs: [file:service.log]
variants:
  buggy:
    verdict: failed
    harm: [missing, stalled]
    cause: An empty poll ends the bundle although the position has advanced, and the next bundle starts again after the last record.
    causeCodes: [looping-after-offset-gap, silent-after-offset-gap]
    note: "Trigger: a partition has a run of aborted records and markers that fills a whole fetch."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with single requests of kafkajs, which give the poll of the Java consumer since 3.2.
      The fetch size is a hundredth of the default, because the feed is slow. The twin keeps polling
      while the position advances, like the real fix.
