# Kafka to OTLP/HTTP. The exporter has no queue, so the receiver marks a record only after the service has taken it.
receivers:
  kafka:
    brokers: ${env:KAFKA_BROKERS}
    initial_offset: earliest
    message_marking: { after: true }
    error_backoff:
      {
        enabled: true,
        initial_interval: 500ms,
        max_interval: 5s,
        multiplier: 1.5,
        max_elapsed_time: 0,
      }
exporters:
  otlp_http:
    logs_endpoint: ${env:SERVICE_URL}
    encoding: json
    compression: none
    retry_on_failure: { enabled: false }
    sending_queue: { enabled: false }
service:
  pipelines:
    logs: { receivers: [kafka], exporters: [otlp_http] }
  telemetry:
    logs: { disable_stacktrace: true }
    metrics: { level: none }
