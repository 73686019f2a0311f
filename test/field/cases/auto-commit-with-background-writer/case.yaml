title: Auto-commit commits records that a background thread has not written yet
reports:
  - https://github.com/confluentinc/librdkafka/issues/1122
  - https://github.com/confluentinc/confluent-kafka-dotnet/issues/527
truth:
  inputs: topic:documents
  outputs: ['stdout:handled (\S+)']
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [missing]
    cause: The process crashes right after an automatic commit. The committed records are still in the queue of the writer.
    causeCodes: [exited-after-commit]
    note: The crash must follow the commit within the 0.3 s of a bulk write, so a slow commit hides the bug.
  fixed:
    verdict: passed
    note: It stores each offset after the work.
