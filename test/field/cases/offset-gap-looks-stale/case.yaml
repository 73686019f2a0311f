title: A gap in the offsets looks stale
reports: ["https://github.com/confluentinc/kafka-connect-hdfs/issues/69"]
include: [../../shared/reenacted]
truth:
  inputs: topic:in
  outputs: ["exec:find . -path './store/*.ids' -exec cat {} +"]
variants:
  buggy:
    core: true
    verdict: failed
    harm: [missing, stalled]
    cause: >-
      The sink ignored any record but the exact next offset, so it ignored everything once retention
      had overtaken it. A transaction marker leaves such a gap too.
    causeCodes: [silent-after-offset-gap]
    note: "Trigger: unread records expire while the application is down. Only the later ones are owed."
  fixed:
    core: true
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka and local files, whose names hold the offsets. The rotation
      interval is ours. The twin ignores only lower offsets.
