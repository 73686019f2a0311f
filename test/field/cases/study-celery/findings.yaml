- id: commit-past-running-task
  title: With `task_acks_late` on Kafka, a task is lost if the worker is killed after another task has finished
  class: bug
  component: kombu 5.7.0
  error: missing exited-after-commit
  plan: { version: 1, steps: [{ scenario: application-crash }] }
  expected: >-
    With [`acks_late`](https://docs.celeryq.dev/en/stable/faq.html#should-i-use-retry-or-acks-late), a task is acknowledged after it
    has run, and runs again if the worker crashes meanwhile.
  seen: >-
    One task waited for Redis while others finished, and the group's offset moved past it. After SIGKILL and a restart, that task
    never ran again. Nothing was logged.
  cause: >-
    `QoS.ack` in `kombu/transport/confluentkafka.py` calls `consumer.commit()` without offsets. That commits every message that has
    been polled, on all partitions, including the tasks that are still running or only prefetched.
    `worker_pool="solo"` with `worker_prefetch_multiplier=1` avoids it.
  notNew: "Partly known: [kombu#2209](https://github.com/celery/kombu/issues/2209) asks for out-of-order commits"
  reproduction: kombu-commit-past-running-task
