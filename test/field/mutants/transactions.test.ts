import { describeMutants } from "../support/mutants.ts";
import { TOPIC } from "../support/outputs.ts";

describeMutants({
  file: "transactions.py",
  output: TOPIC,
  guarantee: "exactly-once",
  mutants: {
    "abort-without-rewind": { edits: { "raise SystemExit(error)": "continue" } },
    "read-uncommitted": {
      harm: "aborted",
      edits: {
        '"enable.auto.commit": False':
          '"enable.auto.commit": False, "isolation.level": "read_uncommitted"',
      },
    },
    "offsets-before-transaction": {
      edits: {
        "producer.begin_transaction()":
          "shop.commit(consumer, orders)\n    producer.begin_transaction()",
      },
    },
    "offsets-after-transaction": {
      harm: "duplicated",
      edits: {
        "producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())": "",
        "producer.commit_transaction()":
          "producer.commit_transaction()\n        shop.commit(consumer, orders)",
      },
    },
  },
});
