import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { replayTranscript } from "./transcript.ts";

const DIRECTORY = "test/unit/raft/core/testdata";

/** Run with `UPDATE=1` to re-record the transcripts, and then review the diff. */
describe("RaftNode transcripts", () => {
  for (const name of readdirSync(DIRECTORY)) {
    test(name, () => {
      const path = join(DIRECTORY, name);
      const recorded = readFileSync(path, "utf8");
      const replayed = replayTranscript(recorded);
      if (process.env["UPDATE"] === "1") writeFileSync(path, replayed);
      else expect(replayed).toBe(recorded);
    });
  }
});
