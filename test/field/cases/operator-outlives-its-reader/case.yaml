title: An input operator outlives its reader thread
reports: ["https://github.com/apache/apex-malhar/pull/633"]
blind: true
include: [../../shared/reenacted]
truth:
  inputs: topic:in
  outputs: [file:done.txt]
variants:
  buggy:
    verdict: failed
    harm: [missing, stalled]
    cause: An error from a poll ends the thread that reads from Kafka. The process keeps running, but gets no more input.
    causeCodes: [silent-without-output, silent-after-error]
    note: "Trigger: records are deleted beyond the reader's position."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, assigned partitions, and no automatic offset reset. The report names no
      particular error. The twin exits when its reader has ended, like the real fix.
