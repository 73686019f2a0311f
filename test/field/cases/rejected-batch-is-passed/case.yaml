title: A rejected batch is passed
reports: ["https://github.com/vectordotdev/vector/issues/24543"]
include: [../../shared/reenacted]
needs: [http-service]
truth:
  inputs: topic:in
  outputs: [file:service.log]
variants:
  buggy:
    core: true
    verdict: failed
    harm: [missing]
    cause: A batch that gets 401 or 403 is neither retried nor committed, and the next commit passes it.
    causeCodes: [committed-after-error]
    note: "Trigger: the service answers 401 for three seconds."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka. Connection errors, 408, 429 and 5xx are retried without
      limit. The twin retries every status.
