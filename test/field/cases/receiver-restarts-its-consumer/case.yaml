title: A receiver restarts its consumer after every record that it cannot decode
reports: ["https://github.com/open-telemetry/opentelemetry-collector-contrib/issues/39909"]
blind: true
include: [../../shared/reenacted]
truth:
  inputs: topic:in
  outputs: [file:done.txt]
  blocked: (restarting the consumer after an invalid record that is \d{3,} s old.*\n){20}
variants:
  buggy:
    verdict: failed
    harm: [blocked, stalled]
    cause: >-
      The application skips an invalid record, but then restarts its consumer. With many invalid records, it
      spends its time rejoining the group, and falls ever further behind.
    causeCodes: [blocked, looping-without-output]
    note: "Trigger: every second record of 200 is invalid."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, which leaves the group at a restart. Sarama only joins again, which can be
      faster. In the report, half of the records were invalid. The twin logs the error and goes on, like the real fix.
