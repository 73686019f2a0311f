title: A PostgreSQL consumer that retries forever, with an inbox table
include: [../../shared/node]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from orders"']
variants:
  correct:
    core: true
    verdict: passed
  retry-gives-up:
    verdict: failed
    harm: [missing]
    cause: An outage outlasts three attempts, and the record is committed.
    causeCodes: [committed-after-error]
    edits:
      ledger.cjs:
        "{ heartbeat }": "{ heartbeat, attempts: 3 }"
  timeout-swallowed:
    verdict: failed
    harm: [missing]
    cause: A query that has timed out counts as a slow success.
    causeCodes: [committed-after-error]
    note: Only a hang of the database exposes it.
    edits:
      ledger.cjs:
        "DATABASE_URL }": "DATABASE_URL, query_timeout: 8000 }"
        "throw error;": "if (!/timeout/.test(error.message)) throw error;"
