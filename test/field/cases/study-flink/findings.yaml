- id: missed-retry
  title: A run waited 15 minutes for a retry of EndTxn that had already been served
  class: holdfast
  foundBy: run
  seen: >-
    In `coordinator-stays-down`, Flink retried its commit at the new coordinator before the run had begun to wait for that.
    Flink uses each transactional id once, so the run waited for its whole recovery timeout, and then reported that no
    EndTxn request had reached the successor. The verdict was right.
  cause: >-
    `FailoverWait` counted only the requests that arrived after its own start. It now counts those of a transaction since the node went down.
- id: idle-warning
  title: A warning called the application idle while it waited for a held request
  class: holdfast
  foundBy: check
  seen: >-
    `application-crash` held Flink's EndTxn request for eight seconds before the kill, and the report warned that no fault
    had met any traffic.
  cause: >-
    The warning looked only for requests near the time of a fault. A scenario begins at a request, so its faults now always
    count as having met traffic.
- id: slow-start
  title: The first run without faults was inconclusive
  class: program
  foundBy: check
  wrongVerdict: inconclusive
  seen: On the busy machine, Flink did not start within the default start timeout of one minute. A second run broke on a JVM flag of ours.
  cause: "The description now has `start-timeout: 4m`."
