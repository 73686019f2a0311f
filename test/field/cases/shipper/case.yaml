title: An HTTP shipper that commits before it delivers, but has a buffer on disk
include: [../../shared/python]
needs: [http-service]
truth:
  inputs: topic:orders
  outputs: [file:service.log]
variants:
  correct:
    core: true
    verdict: passed
