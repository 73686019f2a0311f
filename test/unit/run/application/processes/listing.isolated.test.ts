// An instance on a system without /proc, such as macOS. Shell scripts stand in for ps and lsof.
import type * as ChildProcess from "node:child_process";
import type * as Fs from "node:fs";
import { expect, test, vi } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import { Instance } from "../../../../../src/run/application/processes/instance.ts";
import {
  applicationSpecOf,
  instancesOf,
} from "../../../../../src/run/application/processes/spec.ts";
import type { RunFact } from "../../../../../src/timeline/run-events.ts";
import { until } from "../../../../support/until.ts";

const scripts = vi.hoisted(() => ({ ps: "", lsof: "", pid: "" }));

vi.mock("node:fs", async (original) => {
  const real = await original<typeof Fs>();
  return {
    ...real,
    existsSync: (path: string) => path !== "/proc/self/stat" && real.existsSync(path),
  };
});

vi.mock("node:child_process", async (original) => {
  const real = await original<typeof ChildProcess>();
  return {
    ...real,
    execFileSync: (_file: string, _args: string[], options: object) =>
      real.execFileSync("sh", ["-c", scripts.ps, scripts.pid], options),
    execFile: (_file: string, _args: string[], _options: object, done: () => void) =>
      real.execFile("sh", ["-c", scripts.lsof], done),
  };
});

const PS = '! kill -0 $0 || echo "$0 1 $0 S Tue Mar 3 09:30:00 2026 sleep"';
const DENIED = "echo not permitted >&2; exit 1";

test.for([
  ["ps fails", 1, DENIED, ""],
  ["lsof fails", 1, PS, DENIED],
  ["lsof is killed", 1, PS, "kill $$"],
  ["lsof finds nothing", 0, PS, "exit 1"],
] as const)(
  "if %s, the run gets %i doubts, and the process still stops",
  async ([, count, ps, lsof]) => {
    Object.assign(scripts, { ps, lsof, pid: "" });
    const facts: RunFact[] = [];
    const processes = { worker: { command: ["sh", "-c", "echo $$; exec sleep 1000"] } };
    const [spec] = instancesOf(
      applicationSpecOf(() => ({ processes })),
      "",
      {},
    );
    const instance = new Instance(spec!, {
      timeline: { append: (fact) => void facts.push(fact) },
      stdin: "ignore",
      onLine: (line) => (scripts.pid = line),
      onWarning: ignore,
      expireClients: null,
      onExit: (exit) => exit,
    });
    const exited = instance.run();
    await until(() => scripts.pid !== "", "the process runs");
    await Promise.all([instance.sockets(), instance.sockets()]);
    await Promise.all([instance.stop(), exited]);
    expect(facts.filter(({ kind }) => kind === "obstacle")).toMatchObject(
      Array.from({ length: count }, () => ({ code: "tool-failed", tool: "ps" })),
    );
  },
);
