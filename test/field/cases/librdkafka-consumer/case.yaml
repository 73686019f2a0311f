title: A librdkafka consumer that stores each offset after the work
truth:
  inputs: topic:orders
  outputs: ['stdout:handled (\S+)']
variants:
  correct:
    verdict: passed
