title: OpenTelemetry Collector with the config that its documents call safe
needs: [http-service, http-recorder]
truth:
  inputs: file:accepted.log
  outputs: [file:service.log]
variants:
  release:
    verdict: failed
    harm: [missing, stalled]
    cause: The exporter drops the batches behind one that is too large, and a paused partition stays paused.
    causeCodes: [silent-without-output, dropped-after-error, dropped-without-output]
