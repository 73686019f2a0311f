import { describeMutants } from "../support/mutants.ts";
import { TOPIC } from "../support/outputs.ts";

describeMutants({
  file: "billing.cjs",
  output: TOPIC,
  mutants: {
    "send-not-awaited": { edits: { "await bill(order);": "bill(order).catch(console.error);" } },
    "async-for-each": {
      edits: {
        "for (const order of batch.messages) {": "batch.messages.forEach(async (order) => {",
        "await heartbeat();\n  }": "});",
      },
    },
    "leader-acknowledgement-only": { edits: { "acks: -1": "acks: 1" } },
  },
});
