title: A cooperative consumer with a queue and a thread for each partition
include: [../../shared/reenacted, ../../shared/plumbing]
needs: [http-service]
truth:
  inputs: topic:in
  outputs: [file:service.log]
variants:
  correct:
    verdict: passed
  offset-outlives-revocation:
    verdict: failed
    harm: [missing]
    cause: >-
      A revocation discards a partition's queue, but keeps the offset that is due next. When the
      partition returns, the discarded records are skipped as repetitions, and a commit passes them.
    causeCodes: [committed-after-rebalance]
    edits:
      app.py: { "        self.next_offset = 0\n": "" }
