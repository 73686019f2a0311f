title: A FastStream subscriber that calls an HTTP service
needs: [http-service]
truth:
  inputs: topic:orders
  outputs: [file:service.log]
variants:
  safe:
    verdict: passed
    files:
      subscriber.json: safe.json
  lossy:
    verdict: failed
    harm: [missing]
    cause: The default policy commits a record whose handler is running or has raised an exception.
    causeCodes: [exited-after-commit, committed-after-error]
    files:
      subscriber.json: lossy.json
