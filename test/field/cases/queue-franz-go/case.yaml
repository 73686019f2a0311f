title: A queue worker with franz-go's share consumer, which posts each job to an HTTP service
needs: [http-service]
truth:
  inputs: topic:jobs
  outputs: [file:service.log]
variants:
  correct:
    verdict: passed
  rejects:
    verdict: failed
    harm: [missing]
    cause: The worker rejects a record after a temporary error of the service, so the record is never delivered again.
    causeCodes: [rejected-after-error]
    edits:
      main.go:
        "client.MarkAcks(kgo.AckRenew)\n\t\ttime.Sleep(retryDelay)": "return kgo.AckReject"
  ignores-failed-ack:
    verdict: failed
    harm: [duplicated]
    cause: An acknowledgement fails when the leader changes. The record is delivered again, and the write is not idempotent.
    causeCodes:
      - repeated-after-leader-change
      - repeated-after-lock-expiry
      - repeated-after-interruption
      - repeated-after-error
      - repeated-in-input
    note: The write is not idempotent, so each other way to repeat a job is a right cause too.
    edits:
      main.go:
        "\t\tkgo.ShareAckCallback(logFailedAcks),\n": ""
        "\trequest.Header.Set(\"Idempotency-Key\", id)\n": ""
  crashes-at-invalid:
    verdict: failed
    harm: [missing]
    cause: The worker crashes at an invalid record, and each crash uses up a delivery of the other records that it has acquired.
    causeCodes: [exhausted-beside-irregular-input]
    note: >-
      The broker gives a record its last delivery alone, which protects its neighbours in the batch. So this variant also has
      the client's default prefetching, which acquires a neighbour for the last time in the second before the worker exits.
    edits:
      main.go:
        'log.Printf("Rejecting the invalid record': "defer time.Sleep(time.Second) // Stands for the flush of an error reporter.\n\t\tlog.Panicf(\"Invalid record"
        "\t\t// The strict limit also turns off prefetching, so the worker holds no lock that it cannot renew.\n": ""
        "\t\tkgo.ShareMaxRecordsStrict(),\n": ""
