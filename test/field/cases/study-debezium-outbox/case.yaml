title: Debezium outbox with the config that its documents call safe
needs: [postgres, http-recorder]
truth:
  inputs: exec:psql -Atc 'select payload from outbox'
  outputs: [topic:outbox.event.orders]
  countsDiffer: Every stored row is owed its event, also if its request has failed.
variants:
  release:
    verdict: passed
