- id: slow-start
  title: The first run without faults was inconclusive
  class: program
  foundBy: check
  wrongVerdict: inconclusive
  seen: On the busy machine, Spark did not start within the default start timeout of one minute. A second run broke on a JVM flag of ours.
  cause: "The description now has `start-timeout: 4m`."
