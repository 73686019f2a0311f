title: A consumer stays in its group and never fetches again
component: aiokafka 0.10.0
reports: ["https://github.com/aio-libs/aiokafka/issues/983"]
truth:
  inputs: topic:orders
  outputs: ['stdout:handled (\S+)']
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [stalled]
    cause: The assignment changes while a task is pending, and cancelling that task ends the fetcher's own.
    causeCodes: [silent-without-output]
    note: The bug is a race, so a replay may miss it.
  fixed:
    verdict: passed
    note: Since 0.11.0, cancelling a pending task does not end the fetcher's own task (#1007).
    edits:
      requirements.txt:
        "aiokafka==0.10.0": "aiokafka==0.12.0"
