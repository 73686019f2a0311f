title: A queue worker with Kafka's Java share consumer, which posts each job to an HTTP service
needs: [http-service]
truth:
  inputs: topic:jobs
  outputs: [file:service.log]
variants:
  correct:
    verdict: passed
  implicit-pool:
    verdict: failed
    harm: [missing]
    cause: Implicit acknowledgement accepts a record while its job is still in a thread pool, and the process exits.
    causeCodes: [exited-after-commit]
    edits:
      Worker.java:
        '"explicit"': '"implicit"'
        "  static volatile": "  static final java.util.concurrent.ExecutorService POOL = java.util.concurrent.Executors.newFixedThreadPool(4);\n  static volatile"
        "processBatch(consumer, records);": |-
          records.forEach(record -> POOL.submit(() -> {
                    while (process(record) == RENEW) continue;
                    return null;
                  }));
  outlasts-lock:
    verdict: failed
    harm: [duplicated]
    cause: A job takes longer than its lock, which the worker never renews. The record is delivered again, and the write is not idempotent.
    causeCodes:
      - repeated-after-lock-expiry
      - repeated-after-leader-change
      - repeated-after-interruption
      - repeated-after-error
      - repeated-in-input
    note: The write is not idempotent, so each other way to repeat a job is a right cause too.
    edits:
      Worker.java:
        "if (type != RENEW) type = process(record);": "do type = process(record); while (type == RENEW && isRunning);\n      if (type == RENEW) return;"
        "        .header(\"Idempotency-Key\", Long.toString(id))\n": ""
