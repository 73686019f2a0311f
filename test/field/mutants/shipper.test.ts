import { describeMutants } from "../support/mutants.ts";
import { SERVICE } from "../support/outputs.ts";

describeMutants({
  file: "shipper.py",
  output: SERVICE,
  mutants: {
    "buffer-in-memory": { edits: { "buffer.db": ":memory:" } },
    "commit-before-buffer-is-durable": {
      edits: { "buffer.commit()\n    shop.commit": "shop.commit" },
    },
    "failed-post-deleted": { edits: { "if not post(body):\n            break": "post(body)" } },
    "error-status-is-final": { edits: { "return False": 'return hasattr(error, "status")' } },
  },
});
