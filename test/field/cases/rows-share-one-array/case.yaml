title: Rows share one array
reports: ["https://github.com/RuckusWirelessIL/pentaho-kafka-consumer/issues/7"]
truth:
  inputs: topic:in
  outputs: [file:done.txt]
variants:
  buggy:
    core: true
    verdict: failed
    harm: [missing]
    cause: One array served for every row that was queued for the next step, so later rows overwrote earlier ones.
    causeCodes: [committed-replaced-by-copy]
    note: "Trigger: many records come in one fetch."
  fixed:
    verdict: passed
    note: Re-enacted with franz-go. It was reported as duplicates, and each duplicate replaces a row. The twin copies the row.
