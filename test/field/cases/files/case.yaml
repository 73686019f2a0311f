title: A sarama consumer that archives each partition in files
include: [../../shared/go]
truth:
  inputs: topic:orders
  outputs: ["exec:find . -path './archive/*.jsonl' -exec cat {} +"]
variants:
  correct:
    verdict: passed
  nosync:
    verdict: failed
    harm: [missing]
    cause: The offset is committed without an fsync of the file.
    causeCodes: []
    note: No fault takes the power from the application's own disk.
