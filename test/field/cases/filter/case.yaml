title: A franz-go pipeline that leaves out a control group
include: [../../shared/go]
truth:
  inputs: topic:orders
  outputs: [topic:offers, 'stdout:control (\d+)']
variants:
  correct:
    core: true
    verdict: passed
  buffer:
    core: true
    verdict: failed
    harm: [missing]
    cause: The records of a batch share one buffer, so each gets the value of the last. No fault is needed.
    causeCodes: [committed-replaced-by-copy]
