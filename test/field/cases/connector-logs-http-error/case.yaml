title: A sink connector commits records that it could not send to its HTTP service
reports: ["https://github.com/adobe/experience-platform-streaming-connect/issues/19"]
needs: [http-service]
truth:
  inputs: topic:orders
  outputs: [file:service.log]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: A failed request is logged, and its batch is committed.
    causeCodes: [committed-after-error]
  fixed:
    verdict: passed
