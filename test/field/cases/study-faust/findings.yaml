- id: output-outside-transaction
  title: With `exactly_once`, output is sent outside the transaction, so a crash loses or duplicates it
  class: bug
  component: faust-streaming 0.15.3
  error: duplicated repeated-after-interruption
  plan: { version: 1, steps: [{ scenario: application-crash }] }
  expected: >-
    With [`processing_guarantee="exactly_once"`](https://faust-streaming.github.io/faust/userguide/settings.html#processing-guarantee),
    a `read_committed` consumer sees each output once.
  seen: >-
    No Produce request had a transactional id: the transactions held only offsets. A worker committed past records whose output
    had not been acknowledged, and was killed. Those outputs were lost, and others were stored twice.
  cause: >-
    `TransactionManager.send` in `faust/transport/consumer.py` uses a transactional producer only if `key_partition` returns a
    partition. That function, in `faust/transport/drivers/aiokafka.py`, reads the consumer's metadata, and returns `None` for a
    topic that is not in it, as one that is only written. The plain producer is then used, and `Consumer._commit_offsets` does not
    flush it under `exactly_once`.
  report: https://github.com/faust-streaming/faust/issues/177
- id: rebalance-drops-acks
  title: A rebalance discards the acknowledgements since the last commit, so their records are processed again
  class: bug
  component: faust-streaming 0.15.3
  error: duplicated repeated-after-interruption
  plan:
    version: 1
    catchUp: true
    steps:
      - { trigger: { operation: Heartbeat }, fault: { kind: rebalance }, pauseMs: 400 }
      - { trigger: { operation: Heartbeat }, fault: { kind: rebalance }, pauseMs: 400 }
  expected: >-
    With [`processing_guarantee="exactly_once"`](https://faust-streaming.github.io/faust/userguide/settings.html#processing-guarantee),
    a worker commits what it has processed before it gives up a partition.
  seen: >-
    No offsets were committed between the start of a rebalance and the new assignment. The workers kept their partitions, fetched
    the records since the last periodic commit again, and wrote their outputs twice.
  cause: >-
    `Consumer.on_partitions_revoked` in `faust/transport/consumer.py` removes the revoked partitions from `_acked` before it calls
    the application's handler. The commit in `wait_empty` therefore finds nothing to commit.
  report: https://github.com/faust-streaming/faust/issues/502
- id: offset-fetch-error
  title: An OffsetFetch response with `NOT_COORDINATOR` is taken to mean that the group has no committed offsets
  class: bug
  component: aiokafka 0.14.0
  plan:
    version: 1
    catchUp: true
    steps:
      - { trigger: { operation: TxnOffsetCommit, occurrence: 6 }, fault: { kind: rebalance } }
      - trigger: { operation: OffsetFetch, during: recovery, timeoutMs: 20000 }
        fault: { kind: move-coordinator }
        pauseMs: 400
  expected: >-
    The consumer finds the new coordinator, and [resumes at the committed offsets](https://aiokafka.readthedocs.io/en/stable/consumer.html#manual-vs-automatic-committing).
  seen: >-
    The group's coordinator moved just after a rebalance. Each OffsetFetch request got `NOT_COORDINATOR`, and the consumers read
    their partitions again from offset 0. On Apache Kafka, too, they fetched records again that the group had committed before the faults.
    With aiokafka's default of `auto_offset_reset="latest"`, they skip records instead, as the reproduction shows for 0.15.0 without Faust.
    A worker can also lose records, by discarding the first batch that it fetches. That
    is probably Faust's own: `Consumer.getmany` drops a batch during a rebalance, and seeks back only to an offset that is committed.
  cause: >-
    `GroupCoordinator._do_fetch_commit_offsets` in `aiokafka/consumer/group_coordinator.py` checks only the error codes of the
    partitions. Since version 2 of OffsetFetch, a coordinator error is at the top level of a response without partitions.
    By the source, this is a regression of 0.13.0, which negotiates up to version 3. Release 0.12.0 always sent version 1.
  reproduction: aiokafka-offset-fetch-error
- id: commit-past-failed-send
  title: After the broker has rejected one batch, a worker drops all its later output for that partition, and commits the input
  class: bug
  component: faust-streaming 0.15.3
  error: missing committed-after-error
  plan: { version: 1, steps: [{ scenario: record-too-large }] }
  expected: >-
    With [`processing_guarantee="exactly_once"`](https://faust-streaming.github.io/faust/userguide/settings.html#processing-guarantee),
    an offset is committed only together with its output. A failed write aborts the transaction or stops the worker.
  seen: >-
    One write got `MESSAGE_TOO_LARGE`. That worker's later writes to the partition, all of valid size, got
    `OUT_OF_ORDER_SEQUENCE_NUMBER`. It logged a warning for each, went on, and committed their input.
  cause: >-
    `Topic._on_published` in `faust/topics.py` logs the error and sets it on a future that `await topic.send()` does not wait for.
    No commit looks at it. The later writes fail because aiokafka's idempotent producer keeps the sequence numbers of a rejected
    batch used up ([aiokafka #1017](https://github.com/aio-libs/aiokafka/issues/1017) shows that symptom).
  notNew: >-
    Partly known: [aiokafka#1017](https://github.com/aio-libs/aiokafka/issues/1017) reports the lasting sequence errors
