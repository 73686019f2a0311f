import { describeMutants } from "../support/mutants.ts";
import { SERVICE } from "../support/outputs.ts";

describeMutants({
  file: "payments.cjs",
  output: SERVICE,
  guarantee: "exactly-once",
  mutants: {
    "status-not-checked": { edits: { "!response.ok": "false" } },
    "network-error-swallowed": {
      edits: {
        "() => charge(order)":
          "() => charge(order).catch((error) => { if (!(error instanceof TypeError)) throw error; })",
      },
    },
    "retry-gives-up": { edits: { "{ heartbeat }": "{ heartbeat, attempts: 3 }" } },
    "no-idempotency-key": {
      harm: "duplicated",
      edits: { '"Idempotency-Key": `order-${order.id}`': "" },
    },
    "new-key-for-each-attempt": {
      harm: "duplicated",
      edits: { "`order-${order.id}`": "crypto.randomUUID()" },
    },
  },
});
