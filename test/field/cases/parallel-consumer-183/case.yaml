title: A concurrent consumer, after Parallel Consumer
reports:
  - https://github.com/astubbs/parallel-consumer/issues/183
  - https://github.com/astubbs/parallel-consumer/pull/31
blind: true
include: [../../shared/reenacted, ../../shared/plumbing]
truth:
  inputs: topic:in
  outputs: [file:done.txt]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: >-
      A rebalance that comes while a fetched batch is being queued leaves outdated entries in the work queue. When those
      records are fetched again, they are dropped as already queued, and stay unprocessed until the next rebalance.
    causeCodes: [dropped-without-output]
    note: >-
      The original failed about once a month in production, and no delay widens the race here.
      The bug shows only with a pause added to the loop, and a rebalance during that pause.
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, the library's defaults of 16 workers and five seconds, and
      two instances instead of twelve. The twin replaces stale work, like the real fix.
