command: [software/bin/python, app.py]
topic: [in:1]
feed: topic:in
rate: 5 # The bolt handles ten per second.
expect: file:service.log
dependency: [SERVICE_URL]
