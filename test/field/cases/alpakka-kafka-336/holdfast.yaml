command: [software/bin/python, app.py]
instances: 4
topic: [in:4]
feed: topic:in
expect: file:service.log
dependency: [SERVICE_URL]
