command: [node, app.cjs]
topic: [orders:12]
feed: topic:orders
expect: [file:invoices.log]
