title: The buffer is cleared whether or not InfluxDB took it
reports: ["https://github.com/mre/kafka-influxdb/issues/57"]
needs: [http-service]
truth:
  inputs: topic:orders
  outputs: [file:service.log]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: Buffered records are committed, and the buffer is cleared after a failed write.
    causeCodes: [committed-after-error, exited-after-commit]
  fixed:
    verdict: passed
