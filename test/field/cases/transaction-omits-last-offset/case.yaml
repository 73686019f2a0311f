title: A transaction omits the offset of its last record
reports: ["https://github.com/akka/alpakka-kafka/pull/752"]
blind: true
include: [../../shared/reenacted]
truth:
  inputs: topic:in
  outputs: [topic:out]
variants:
  buggy:
    verdict: failed
    harm: [duplicated]
    cause: >-
      The offset of an input is added to the transaction a moment after its output is acknowledged. A transaction that
      commits in that moment includes the output, but not the offset. If the application restarts before its next
      transaction commits, it writes the output again.
    causeCodes: [repeated-after-interruption]
    note: "Trigger: at a few hundred records per second, some commits lacked offsets, and the flow was restarted right after them."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, and the original's intervals and parallelism. The twin adds the
      offset when it sends the record, like the real fix.
