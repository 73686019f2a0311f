- id: lost-partitions-committed
  title: With `exactly-once`, an instance that has lost its partitions still commits their output after it has rejoined
  class: bug
  component: Quix Streams 3.28.1
  error: duplicated repeated-after-interruption
  plan:
    version: 1
    catchUp: true
    steps:
      - { trigger: { operation: Heartbeat }, fault: { kind: expire-member }, pauseMs: 400 }
      - { trigger: { operation: Heartbeat }, fault: { kind: expire-member }, pauseMs: 400 }
      - { trigger: { operation: Heartbeat }, fault: { kind: expire-member }, pauseMs: 400 }
      - { trigger: { operation: Heartbeat }, fault: { kind: expire-member }, pauseMs: 400 }
      - { trigger: { operation: Heartbeat }, fault: { kind: expire-member }, pauseMs: 400 }
      - { trigger: { operation: Heartbeat }, fault: { kind: expire-member }, pauseMs: 400 }
      - { trigger: { operation: Heartbeat }, fault: { kind: expire-member }, pauseMs: 400 }
      - { trigger: { operation: Heartbeat }, fault: { kind: expire-member }, pauseMs: 400 }
  expected: >-
    With [`processing_guarantee="exactly-once"`](https://quix.io/docs/quix-streams/configuration.html#processing-guarantees),
    each input has one committed output, also when its partition moves to another instance.
  seen: >-
    An instance was removed from its group, rejoined, and got other partitions. Its next transaction committed the output and the
    offset of a partition that it no longer had, and the new owner wrote the same output. If it got the same partitions, it exited
    with `InvalidStoredOffset` instead. The plan repeats its step because the assignment is random: 2 of 8 steps duplicated records
    on Apache Kafka. The instance must rejoin before its checkpoint is due, by default within 5 seconds. The plan removes a live
    member. A session timeout does the same if `commit_interval` is above `session.timeout.ms`.
  cause: >-
    `Application._on_lost` in `quixstreams/app.py` neither aborts the open transaction nor discards the checkpoint. The next commit
    has the new member id and generation, so the broker does not fence it.
  reproduction: quix-lost-partitions-committed
