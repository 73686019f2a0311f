title: A franz-go queue worker that books shipments in PostgreSQL
blind: true
needs: [postgres]
truth:
  inputs: topic:jobs
  outputs: ['exec:psql -Atc "select id from shipments"']
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: >-
      A job whose write fails is left unacknowledged, to come back as after the visibility timeout of SQS.
      But franz-go accepts every unacknowledged record at the next poll, so one failed write loses the job.
    causeCodes: [committed-after-error]
  fixed:
    verdict: passed
    note: It retries the write until it succeeds, and releases the job if the worker stops first.
    edits:
      main.go:
        "if err := book(db, j.ID); err != nil {": "for err := book(db, j.ID); err != nil; err = book(db, j.ID) {"
        "j.ID, err)\n\t\treturn": "j.ID, err)\n\t\tif ctx.Err() != nil {\n\t\t\trecord.Ack(kgo.AckRelease)\n\t\t\treturn\n\t\t}\n\t\ttime.Sleep(time.Second)"
