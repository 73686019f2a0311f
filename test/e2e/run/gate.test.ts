// Gates an application with two bugs as docs/testing/ci.md describes: mark one as known, fix the other.
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect } from "vitest";
import type { Severity } from "../../../src/index.ts";
import { reportIn, test } from "./support.ts";
import { holdfast } from "../../support/cli.ts";

const NOTIFIER = `${process.execPath} ${resolve("test/e2e/run/sample-two-bugs.mjs")}`;
const DESCRIPTION = `
feed: topic:orders
expect: [webhook:HOOK_URL]
faults: [application-crash, dependency-error]
recovery-timeout: 10s
`;

test(
  "a known bug neither hides another one nor fails the run",
  { timeout: 600_000 },
  async ({ folder }) => {
    const run = async (flags: string) => {
      const { code, stdout, stderr } = await holdfast(`run ${flags}`, { folder });
      const { findings, coverage } = reportIn(join(folder, "holdfast-report"));
      const stepsOf = (severity: Severity) => [
        ...new Set(
          findings.flatMap((each) => (each.severity === severity ? each.fault?.scenario : [])),
        ),
      ];
      return {
        code,
        stdout,
        stderr,
        hit: coverage?.hit,
        failed: stepsOf("error"),
        known: stepsOf("known"),
      };
    };
    const failed = ["application-crash"];
    const known = ["dependency-error"];
    writeFileSync(join(folder, "holdfast.yaml"), DESCRIPTION);
    const first = await run(`-- ${NOTIFIER}`);
    const entry = /^ +- \{.*after: \[sigkill, dependency\].*$/m
      .exec(first.stdout)![0]
      .replace("sigkill, ", "")
      .replace('""', "TICKET-1");
    writeFileSync(join(folder, "holdfast.yaml"), `${DESCRIPTION}known:\n${entry}\n`);

    for (const seed of [2, 3, 4])
      expect(await run(`--seed ${seed} -- ${NOTIFIER}`)).toMatchObject({
        code: 3,
        failed,
        known,
      });

    expect(await run(`--last-failed -- ${NOTIFIER} --fixed`)).toMatchObject({
      code: 0,
      hit: failed,
    });
    const last = await run(`--seed 5 -- ${NOTIFIER} --fixed`);
    expect(last).toMatchObject({ code: 0, failed: [], known });
    expect(last.stdout).toContain("PASSED: No error other than the known findings");
    expect(last.stderr).not.toContain("Likely finding");
  },
);
