processes:
  gateway:
    command: [software/program, --config, gateway.yaml]
    env: { OTLP_PORT: "${HTTP_PORT}", QUEUE_DIRECTORY: "queue-{job}" }
    ready: tcp:${HTTP_PORT}
  forwarder:
    command: [software/program, --config, forwarder.yaml]
reset: rm -rf queue-{job}
topic: [otlp_logs:3]
feed: http://127.0.0.1:${FEED_PORT}/v1/logs
header: { Content-Type: application/json }
value: '{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"{id}"}}]}]}]}'
dependency: [SERVICE_URL]
expect: file:service.log
guarantee: at-least-once
