import { describeMutants } from "../support/mutants.ts";
import { TOPIC } from "../support/outputs.ts";

describeMutants({
  file: "pipeline.py",
  output: TOPIC,
  mutants: {
    "commit-before-flush": {
      edits: {
        "producer.flush()\n    shop.commit(consumer, orders)":
          "shop.commit(consumer, orders)\n    producer.flush()",
      },
    },
    "poll-instead-of-flush": { edits: { "producer.flush()": "producer.poll(0)" } },
    "flush-result-ignored": { edits: { "producer.flush()": "producer.flush(1)" } },
    "default-auto-commit": { edits: { '{"enable.auto.commit": False}': "{}" } },
    "delivery-timeout-logged": {
      edits: { "True}": 'True, "delivery.timeout.ms": 3000}', "shop.raise_error": "shop.log" },
    },
  },
});
