title: Never ready behind a marker
reports: ["https://github.com/apache/pinot/issues/17962"]
include: [../../shared/reenacted]
truth:
  inputs: topic:in
  outputs: [file:served.txt]
variants:
  buggy:
    core: true
    verdict: failed
    harm: [missing, stalled]
    cause: >-
      A restarted server is ready once its data is under ten seconds old or it has reached the log's
      end. On an idle topic that ends with a transaction marker, neither happens.
    causeCodes: [silent-after-offset-gap]
    note: "Trigger: the input ends with a transaction, and the application restarts after twelve idle seconds."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka: queries get 503 until it is ready. The twin compares the
      consumer's position; the report had no fix.
