title: A consumer never gets past a fetch that has only aborted records
reports: ["https://github.com/tulios/kafkajs/pull/1256"]
truth:
  inputs: topic:orders
  outputs: [file:invoices.log]
variants:
  buggy:
    verdict: failed
    harm: [stalled]
    cause: The position does not advance past a fetch that has only aborted records.
    causeCodes: [silent-after-offset-gap, looping-after-offset-gap]
    note: The bug shows with an aborted transaction of five records of 500 kB.
  fixed:
    verdict: passed
    edits:
      package.json:
        '"kafkajs": "1.15.0"': '"kafkajs": "2.2.4"'
