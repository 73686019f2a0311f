title: A consumer resets its position although the group has committed offsets, and skips records
component: kafka-python 2.2.8
reports: ["https://github.com/dpkp/kafka-python/pull/2629"]
truth:
  inputs: topic:orders
  outputs: ['stdout:handled (\S+)']
  mayStartAtEnd: true
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [missing]
    cause: Fetching the committed offsets times out or otherwise fails. The consumer then resets its position to the log end.
    causeCodes: [reset-to-end]
  fixed:
    verdict: passed
    note: Since 2.2.9, the reset policy applies only after the committed offsets have been fetched.
    edits:
      requirements.txt:
        "kafka-python==2.2.8": "kafka-python==2.2.21"
