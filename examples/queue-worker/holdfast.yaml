command: [python, worker.py]
topic: [orders:3, invoices:3]
group:
  billing:
    config:
      share.auto.offset.reset: earliest
feed: topic:orders
expect: [topic:invoices]
