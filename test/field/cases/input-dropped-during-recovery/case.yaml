title: Input is dropped during recovery
component: goka 0.1.3
reports: ["https://github.com/lovoo/goka/issues/208"]
truth:
  inputs: topic:in
  outputs: [file:done.txt]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: After a rebalance, a partition that the instance keeps gets input while its table is still loading, and discards it.
    causeCodes: [committed-after-rebalance]
    note: "Trigger: a second instance joins while input flows."
  fixed:
    verdict: passed
    note: The released goka 0.1.3, set to protocol 2.1, `acks=all` and the oldest offset. The twin is goka 1.1.14.
    files:
      go.mod: fixed/go.mod
      options.go: fixed/options.go
