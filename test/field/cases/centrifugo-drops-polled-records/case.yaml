title: A consumer drops the records that it has polled while its partition's buffer is full
reports: ["https://github.com/centrifugal/centrifugo/pull/917"]
truth:
  inputs: topic:orders
  outputs: [file:invoices.log]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: Records that do not fit into the buffer are dropped, and a later commit passes them.
    causeCodes: [committed-without-fault, committed-without-output]
    note: The bug shows with 2,000 waiting records in one partition.
  fixed:
    verdict: passed
