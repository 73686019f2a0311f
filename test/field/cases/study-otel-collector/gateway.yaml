# OTLP/HTTP to Kafka, through a persistent queue.
extensions:
  file_storage: { directory: "${env:QUEUE_DIRECTORY}", create_directory: true, fsync: true }
receivers:
  otlp:
    protocols:
      http: { endpoint: "127.0.0.1:${env:OTLP_PORT}" }
exporters:
  kafka:
    brokers: ${env:KAFKA_BROKERS}
    producer: { required_acks: -1 }
    retry_on_failure: { max_elapsed_time: 0 }
    sending_queue: { storage: file_storage }
service:
  extensions: [file_storage]
  pipelines:
    logs: { receivers: [otlp], exporters: [kafka] }
  telemetry:
    logs: { disable_stacktrace: true }
    metrics: { level: none }
