title: A static franz-go member that indexes batches
include: [../../shared/go]
needs: [search-service]
truth:
  inputs: topic:orders
  outputs: [file:service.log]
variants:
  correct:
    verdict: passed
  partial:
    verdict: failed
    harm: [missing]
    cause: Items that the server rejects within a 200 response are not repeated.
    causeCodes: []
    note: No fault rejects single items of a request.
