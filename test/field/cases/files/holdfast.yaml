command: [software/program]
feed: topic:orders
value: '{"id":{id},"amount":25}'
expect: ["exec:find . -path './archive/*.jsonl' -exec cat {} +"]
reset: rm -rf archive
