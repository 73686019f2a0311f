title: kafka-python loses confirmed records with its default acks=1
reports: ["https://github.com/dpkp/kafka-python/issues/1579"]
truth:
  inputs: stdout:accepted (\S+)
  outputs: [topic:views]
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [missing]
    cause: The leader crashes before its followers have fetched the last records.
    causeCodes: [unreplicated-tail, deposed-leader, leader-lost-power, only-copy-failed]
  fixed:
    verdict: passed
    note: acks=all, with retries.
