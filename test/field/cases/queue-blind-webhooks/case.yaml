title: A franz-go queue worker that calls a webhook
blind: true
needs: [http-service]
truth:
  inputs: topic:jobs
  outputs: [file:service.log]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: >-
      Every error that leaves the retry loop counts as permanent. SIGTERM cancels the context of the calls, so a
      graceful stop rejects the job in progress and the rest of its poll. It needs a stop while the worker holds
      jobs, as with a backlog or a slow or unavailable partner. A kill loses nothing.
    causeCodes: [rejected-after-error]
  fixed:
    verdict: passed
    note: It rejects only invalid records, and releases the jobs that a stop interrupts.
    edits:
      main.go:
        "default:": "case !errors.Is(err, errInvalid):\n\t\t\t\trecord.Ack(kgo.AckRelease)\n\t\t\tdefault:"
