- id: slow-block
  title: A task that was restarted at an invalid record was recognized as blocked only after seven minutes
  class: holdfast
  foundBy: run
  seen: >-
    With the default `errors.tolerance=none`, the task failed at an empty value, and the supervisor restarted it every few seconds.
    The run passed with the warning `blocked`, which was right, but waited for the whole recovery timeout first.
  cause: >-
    Only the exits of a process count as a crash loop. This is not fixed: an application may replace its consumer
    for each of several attempts, and then skip the record.
