- id: list-offsets-at-old-leader
  title: A consumer repeats ListOffsets at a former leader without refreshing its metadata, and its partition waits for minutes
  class: bug
  component: aiokafka 0.14.0
  plan:
    version: 1
    steps: [{ trigger: { operation: ListOffsets, during: startup }, fault: { kind: move-leader } }]
  expected: >-
    The consumer ["transparently adapts as topic partitions it fetches migrate within the cluster"](https://aiokafka.readthedocs.io/en/stable/consumer.html).
  seen: >-
    The leader of a partition without a committed offset moved. The consumer sent ListOffsets to the former leader several times a second
    until the run ended, and got `NOT_LEADER_OR_FOLLOWER` each time. Nothing is lost.
  cause: >-
    `Fetcher._update_fetch_positions` in `aiokafka/consumer/fetcher.py` logs the error and retries without a metadata update, and
    `_get_actions_per_node` sends no Fetch to a broker with a pending reset. The periodic refresh, after five minutes, should end it.
    Release 0.15.0 has the same code. The earlier report is in a fork, which fixed it in 2019.
  report: https://github.com/robinhood/aiokafka/issues/9
- id: heartbeat-error-repeats
  title: After one Heartbeat response with `GROUP_AUTHORIZATION_FAILED`, a consumer raises that error at every poll, although access has returned
  class: bug
  component: aiokafka 0.14.0
  plan:
    version: 1
    steps:
      - trigger: { operation: Heartbeat }
        fault: { kind: error, error: GROUP_AUTHORIZATION_FAILED }
      - trigger: { operation: Heartbeat }
        fault: { kind: error, error: GROUP_AUTHORIZATION_FAILED }
  expected: >-
    The consumer raises the error, and works again once it has access. Its documents do not promise that, but
    [`_push_error_to_user`](https://github.com/aio-libs/aiokafka/blob/v0.14.0/aiokafka/consumer/group_coordinator.py) names it as the
    Java client's behavior, and leaves open whether the error repeats "a few times".
  seen: >-
    Each of the two instances got the error once. Neither sent another Heartbeat or consumed again until the run ended.
    FastStream logged the same error every five seconds, and did not exit. Nothing is lost.
  cause: >-
    The error ends the heartbeat task. `GroupCoordinator.__coordination_routine` in `aiokafka/consumer/group_coordinator.py` passes its
    exception to the application, but keeps the finished task, and so finds the same exception in each pass. Only a rejoin replaces
    the task, and without heartbeats the consumer does not learn that it needs one. Release 0.15.0 has the same code.
  notNew: >-
    Partly known: a comment in aiokafka's source considers that the error may repeat
