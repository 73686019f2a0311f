command: [software/bin/python, -u, app.py]
topic: [orders:3]
feed: topic:orders
dependency: [SERVICE_URL]
expect: [file:service.log]
