title: A pipeline that commits its offsets in its transaction
include: [../../shared/python]
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  correct:
    core: true
    verdict: passed
  read-uncommitted:
    core: true
    verdict: failed
    harm: [aborted]
    cause: The consumer reads the input of aborted transactions.
    causeCodes: [read-uncommitted]
    edits:
      transactions.py:
        '"enable.auto.commit": False': '"enable.auto.commit": False, "isolation.level": "read_uncommitted"'
  offsets-after-transaction:
    verdict: failed
    harm: [duplicated]
    cause: The transaction is committed and its offsets are not, so its input is processed again.
    causeCodes: [repeated-after-interruption]
    edits:
      transactions.py:
        "producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())": ""
        "producer.commit_transaction()": "producer.commit_transaction()\n        shop.commit(consumer, orders)"
