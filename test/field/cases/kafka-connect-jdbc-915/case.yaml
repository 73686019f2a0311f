title: A source connector in incrementing mode, after the JDBC connector
reports:
  - https://github.com/confluentinc/kafka-connect-jdbc/issues/915
  - https://github.com/confluentinc/kafka-connect-jdbc/pull/914
blind: true
include: [../../shared/reenacted, ../../shared/plumbing, ../../shared/service]
needs: [postgres, http-recorder]
truth:
  inputs: file:accepted.log
  outputs: [topic:orders]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: The offset is the highest serial number seen, so it passes a row with a lower number whose transaction commits later.
    causeCodes: [dropped-after-late-write]
    note: "Trigger: one order commits after a later one, and the connector polls between the two commits."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, PostgreSQL instead of MySQL, and a poll every second. The
      proposed fix waits for one more poll interval, which a longer transaction still outlasts. The
      twin reads only below the oldest open transaction.
