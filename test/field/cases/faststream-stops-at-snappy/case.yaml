title: A subscriber stops at a record that is compressed with Snappy, without an error
reports: ["https://github.com/ag2ai/faststream/issues/2317"]
truth:
  inputs: topic:orders
  outputs: [file:invoices.log]
variants:
  buggy:
    verdict: failed
    harm: [missing, stalled]
    cause: The Snappy library is not installed. The consumer stops at the first batch that is compressed with Snappy, and logs no error.
    causeCodes: [blocked]
    note: The bug shows with 100 records that are compressed with Snappy.
  fixed:
    verdict: passed
    edits:
      requirements.txt:
        "aiokafka==0.14.0": "aiokafka[snappy,lz4,zstd]==0.14.0"
