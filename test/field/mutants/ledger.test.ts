import { describeMutants } from "../support/mutants.ts";
import { TABLE } from "../support/outputs.ts";

describeMutants({
  file: "ledger.cjs",
  output: TABLE,
  guarantee: "exactly-once",
  mutants: {
    "retry-gives-up": { edits: { "{ heartbeat }": "{ heartbeat, attempts: 3 }" } },
    "error-swallowed": { edits: { "throw error;": "console.error(error.message);" } },
    "insert-not-awaited": { edits: { "await retry(": "void retry(" } },
    "inbox-outside-transaction": { edits: { 'await database.query("begin");': "" } },
    "retry-without-inbox": { harm: "duplicated", edits: { "if (inbox.rowCount === 1) ": "" } },
  },
});
