command: [software/program]
feed: topic:orders
value: '{"id":{id},"amount":25}'
dependency: [SEARCH_URL]
expect: ["${SEARCH_URL}/orders"]
instances: 2
