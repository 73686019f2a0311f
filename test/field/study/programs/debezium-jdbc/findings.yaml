- id: slow-block
  title: A task that was restarted at an invalid record was recognized as blocked only after seven minutes
  class: holdfast
  foundBy: run
  seen: >-
    With the default `errors.tolerance=none`, the task failed at an empty value, and the supervisor restarted it every few seconds.
    The run passed with the warning `blocked`, which was right, but waited for the whole recovery timeout first.
  cause: >-
    Only the exits of a process counted as a crash loop. Consumers that keep joining a group and leaving it at one offset now count too.
