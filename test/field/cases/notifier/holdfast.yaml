command: [software/bin/python, notifier.py]
topic: [orders:3]
feed: topic:orders
dependency: [SERVICE_URL]
expect: [file:service.log]
