import { describeMutants } from "../support/mutants.ts";
import { TABLE } from "../support/outputs.ts";

describeMutants({
  file: "warehouse.py",
  output: TABLE,
  mutants: {
    "commit-before-insert": {
      edits: {
        "store(orders)\n        shop.commit(consumer, orders)":
          "shop.commit(consumer, orders)\n        store(orders)",
      },
    },
    "database-error-logged": {
      edits: {
        "  store(orders)":
          "  try: store(orders)\n        except psycopg.Error as error: shop.log(error)",
      },
    },
    "failed-batch-not-rewound": {
      edits: { "  store(orders)": "  try: store(orders)\n        except psycopg.Error: continue" },
    },
    "only-failed-statement-repeated": {
      edits: {
        "orders:\n            database": "orders:\n            insert = lambda: database",
        '["id"]])': `["id"]])
            try: insert()
            except psycopg.errors.DeadlockDetected: database.rollback(); insert()`,
      },
    },
    "commit-in-finally": {
      edits: {
        "store(orders)\n        shop.commit": "try: store(orders)\n        finally: shop.commit",
      },
    },
    "close-commits-failed-batch": { edits: { '{"enable.auto.commit": False}': "{}" } },
  },
});
