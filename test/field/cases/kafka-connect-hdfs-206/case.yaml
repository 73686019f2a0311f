title: A file sink connector, after Confluent's for HDFS
reports: ["https://github.com/confluentinc/kafka-connect-hdfs/issues/206"]
blind: true
include: [../../shared/reenacted, ../../shared/plumbing]
truth:
  inputs: topic:in
  outputs: ["exec:find topics -name '*.txt' -exec cat {} +"]
variants:
  buggy:
    verdict: failed
    harm: [missing, stalled]
    cause: The writer ignores every record but the one with the next offset. If the log does not have that offset, it never writes again.
    causeCodes: [silent-after-offset-gap]
    note: >-
      Trigger, as reported: the next offset is deleted while the connector is down. Any
      other gap in the offsets has the same effect.
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka and local files. The report gives no parameters, and only
      points to a probable fix. The check and its removal are from the connector's commit 68d0ce58.
