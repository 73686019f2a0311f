title: A kafkajs consumer with an outbox, whose relay leases each row for a minute
include: [../../shared/node]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
# After a kill, the leased orders are committed and overtaken, and arrive a minute later. Each variant keeps them in another place.
variants:
  sqlite:
    verdict: passed
  spool:
    verdict: passed
    note: The file is closed after each write.
  postgres:
    verdict: passed
    description:
      dependency: [DATABASE_URL]
  postgres-socket:
    verdict: passed
    note: The server is behind a Unix socket, and each statement has a connection of its own.
