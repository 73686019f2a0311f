command: [node, app.cjs]
topic: [orders:3]
feed: topic:orders
expect: [file:invoices.log]
