title: A Spring HTTP gateway
include: [../../../../examples/spring-gateway]
needs: [http-recorder]
truth:
  inputs: file:accepted.log
  outputs: [topic:orders]
variants:
  safe:
    verdict: passed
    files:
      application.properties: safe.properties
    edits:
      holdfast.yaml:
        ":8080": ":${FEED_PORT}"
        "shop.Gateway]": '"-Dserver.port=${HTTP_PORT}", shop.Gateway]'
  lossy:
    verdict: failed
    harm: [missing]
    cause: With acks=1, the leader fails before a follower has the record.
    causeCodes: [unreplicated-tail, deposed-leader, leader-lost-power, only-copy-failed]
    files:
      application.properties: lossy.properties
    edits:
      holdfast.yaml:
        ":8080": ":${FEED_PORT}"
        "shop.Gateway]": '"-Dserver.port=${HTTP_PORT}", shop.Gateway]'
