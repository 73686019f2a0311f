title: A confluent-kafka queue worker that renders exports on a pool of threads
blind: true
truth:
  inputs: topic:jobs
  outputs: [file:exports.log]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: >-
      It hands jobs to a thread pool and polls again. In the default implicit mode that poll accepts them
      while they still wait or run, so a kill loses them. A graceful stop drains the pool and loses nothing.
    causeCodes: [exited-after-commit]
  fixed:
    verdict: passed
    note: It waits for the jobs of one poll before the next.
    edits:
      worker.py:
        'log.debug("Took %s jobs", len(tasks))': "for task in tasks:\n            task.result()"
