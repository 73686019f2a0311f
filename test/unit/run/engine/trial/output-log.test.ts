import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { OutputLog } from "../../../../../src/run/engine/trial/output-log.ts";
import { Redactor } from "../../../../../src/run/engine/secrets/secrets.ts";
import { withTemporaryFolder } from "../../../../support/broker-process.ts";

test("the file keeps the start and the end of a flood, and hides secrets in both", () =>
  withTemporaryFolder(async (folder) => {
    const path = join(folder, "output.log");
    const { redact } = new Redactor([{ command: ["app"] }], { API_KEY: "open-sesame" });
    const log = new OutputLog(path, redact, { headBytes: 1, tailLines: 2 });
    log.read({ kind: "phase", phase: "baseline", timeMs: 1000 });
    for (let index = 0; index < 10; index++)
      log.append({ timeMs: 5215, process: "app", stream: "stdout", text: `${index} open-sesame` });
    log.close();
    expect((await readFile(path, "utf8")).replaceAll("[4.215 s] ", "")).toBe(
      "app | 0 [hidden]\n(7 lines are left out. --verbose shows all.)\napp | 8 [hidden]\napp | 9 [hidden]\n",
    );
  }));
