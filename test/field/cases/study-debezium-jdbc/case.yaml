title: Debezium JDBC sink with the config that its documents call safe
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ["exec:psql -Atc 'select id from orders'"]
variants:
  release:
    verdict: passed
