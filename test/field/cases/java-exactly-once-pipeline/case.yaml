title: A Java pipeline that commits its output and its offsets in one transaction
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  correct:
    verdict: passed
