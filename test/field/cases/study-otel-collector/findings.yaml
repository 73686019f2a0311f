- id: paused-after-rebalance
  title: A partition that the Kafka receiver has paused after a permanent error stays paused after a rebalance
  class: bug
  component: OpenTelemetry Collector's Kafka receiver 0.165.1
  plan:
    version: 1
    steps:
      - trigger: { endpoint: SERVICE_URL }
        fault: { kind: dependency-error, error: "500" }
      - trigger: { operation: Heartbeat, occurrence: 2 }
        fault: { kind: rebalance }
  expected: >-
    A permanent error blocks its partition, ["but the uncommitted message will be reprocessed after a rebalance"](https://github.com/open-telemetry/opentelemetry-collector-contrib/blob/main/receiver/kafkareceiver/README.md).
    The receiver's log promises the same.
  seen: >-
    One export got HTTP 500, and the receiver paused its partition. Its log then shows a completed rebalance on both targets, and the partition stayed paused.
    Nothing is lost, but its records wait until the Collector restarts or the partition moves to another member. The replays call them `missing`.
    Release 0.167 was not checked.
  cause: >-
    `assigned` in `consumer_franz.go` resumes the partitions that franz-go passes to `OnPartitionsAssigned`. With the default strategy,
    `cooperative-sticky`, those are only the partitions that are new to the member, and a sticky assignor moves as few as it can.
    The resumption was added by [pull request 47246](https://github.com/open-telemetry/opentelemetry-collector-contrib/pull/47246).
    The earlier report describes the same stall in release 0.144, before that pull request.
  report: https://github.com/twmb/franz-go/issues/1272
- id: too-large-dropped
  title: The Kafka exporter drops a queued record that the broker rejects as too large
  class: limit
  seen: >-
    One accepted record never arrived after `record-too-large`.
  cause: >-
    The exporter takes each error that franz-go calls not retriable for permanent, and
    [the persistent queue discards such a batch](https://github.com/open-telemetry/opentelemetry-collector/blob/main/exporter/exporterhelper/README.md#persistent-queue).
- id: next-batch-dropped
  title: When the broker rejects a batch as too large, the Kafka exporter also drops the valid batches behind it
  class: bug
  component: OpenTelemetry Collector's Kafka exporter 0.165.1
  plan:
    version: 1
    steps:
      - { scenario: record-too-large, pauseMs: 400 }
      - { scenario: record-too-large, pauseMs: 400 }
      - { scenario: record-too-large, pauseMs: 400 }
      - { scenario: record-too-large, pauseMs: 400 }
  expected: >-
    The exporter drops only the data that is too large. It retries the rest, as
    [`retry_on_failure`](https://github.com/open-telemetry/opentelemetry-collector-contrib/blob/main/exporter/kafkaexporter/README.md) is enabled without a time limit.
  seen: >-
    The broker rejected four records as too large. The exporter logged `MESSAGE_TOO_LARGE` for 6 records on Holdfast and 14 on Apache Kafka,
    and dropped them from its persistent queue. The loss takes a second batch before the response to the first, so the plan repeats the fault.
    On Holdfast, with a constant limit of 5,000 bytes and a delayed response, a record of 20 kB takes two of 25 bytes with it.
    The topic's limit must be below the exporter's `max_message_bytes`, which by default it is not. Release 0.167 was not checked.
  cause: >-
    To keep its sequence numbers right, franz-go fails all of a partition's buffered records with the error of the first batch (`finishBatch` in
    `pkg/kgo/sink.go`). `FranzSyncProducer.ExportData` in `internal/kafkaclient/franzgo.go` takes that error for permanent for each of them.
  notNew: >-
    Not counted as new: it needs a topic whose size limit is below the exporter's
- id: paused-after-401
  title: Three seconds of HTTP 401 stop the Kafka receiver's partitions until the Collector restarts
  class: limit
  seen: >-
    This stall failed the default run. The run does not rebalance afterwards, so it did not show the bug that the partitions
    then stay paused.
  cause: >-
    The OTLP exporter takes 401 for a permanent error, and with `message_marking.after`,
    [such an error blocks its partition](https://github.com/open-telemetry/opentelemetry-collector-contrib/blob/main/receiver/kafkareceiver/README.md).
