title: A PostgreSQL consumer that exits at a database error
include: [../../shared/python]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from orders"']
  blocked: JSONDecodeError|the JSON object must be|invalid input syntax
variants:
  correct:
    verdict: passed
  stops-at-invalid:
    core: true
    verdict: failed
    harm: [blocked]
    cause: The consumer promises to skip invalid records, and exits at each start when it meets one.
    causeCodes: [blocked]
    description:
      guarantee: [skips-invalid]
  skips-invalid:
    verdict: passed
    description:
      guarantee: [skips-invalid]
    edits:
      warehouse.py:
        "in orders:": "in filter(is_valid, orders):"
        "def store(": |-
          def is_valid(order):
              if order.value() is None:
                  return False
              try:
                  return int(json.loads(order.value())["id"]) >= 0
              except (KeyError, TypeError, ValueError) as error:
                  shop.log(error)
                  return False


          def store(
