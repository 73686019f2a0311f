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
    causeCodes: [committed-before-interruption, call-abandoned, dropped-while-dependency-failed]
    files:
      subscriber.json: lossy.json
