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
  commit-before-buffer-is-durable:
    verdict: failed
    harm: [missing]
    cause: The offset is committed before the buffer is.
    causeCodes: [exited-after-commit]
    edits:
      shipper.py:
        "buffer.commit()\n    shop.commit": "shop.commit"
  error-status-is-final:
    verdict: failed
    harm: [missing]
    cause: An order leaves the buffer after an error status.
    causeCodes: [committed-after-error]
    edits:
      shipper.py:
        "return False": 'return hasattr(error, "status")'
