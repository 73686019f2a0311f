title: A command that exports a batch and exits
include: [../../shared/python]
truth:
  inputs: stdout:exported (\S+)
  outputs: [topic:orders]
variants:
  correct:
    core: true
    verdict: passed
  leader-acknowledgement-only:
    core: true
    verdict: failed
    harm: [missing]
    cause: With acks=1, the leader fails before a follower has the record.
    causeCodes: [unreplicated-tail, deposed-leader, leader-lost-power, only-copy-failed]
    edits:
      export.py:
        '"enable.idempotence": True': '"acks": 1'
