title: An offset is committed while the write to the inbox table waits for a retry
reports: ["https://github.com/JasperFx/wolverine/issues/1708"]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from orders"']
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: The offset is committed while the insert waits for a retry, which may never succeed.
    causeCodes: [committed-after-error, exited-after-commit]
  fixed:
    verdict: passed
