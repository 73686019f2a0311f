title: A consumer commits its whole batch when it closes, including the records that it has not processed
reports:
  - https://github.com/micronaut-projects/micronaut-kafka/issues/607
  - https://github.com/micronaut-projects/micronaut-kafka/pull/615
truth:
  inputs: topic:orders
  outputs: ['stdout:handled (\S+)']
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [missing]
    cause: The application is shut down in the middle of a batch. Its last commit covers the whole batch.
    causeCodes: [exited-after-commit]
  fixed:
    verdict: passed
    note: >-
      The final commit is skipped if the batch was interrupted. The application has the poll loop of
      Micronaut's SYNC_PER_RECORD strategy, without the framework.
