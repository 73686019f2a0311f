import * as fs from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { auditCluster } from "../../../src/audit/report/audit.ts";
import { TIMELINE_VERSION } from "../../../src/timeline/files.ts";
import { limitTimeline, openTimeline } from "../../../src/timeline/saved.ts";
import type { AuditSource } from "../../../src/timeline/source.ts";
import { FrameEncoder } from "../../../src/intercept/ledger/frames.ts";
import { delivered } from "../audit/checks/support/delivered.ts";
import { Script } from "../audit/checks/support/script.ts";
import { eventsOfRun } from "../audit/checks/support/scripted-run.ts";
import { emptyDirectory, record } from "./support.ts";

/** A run that has lost a record. */
function lossySource(): AuditSource {
  const script = new Script();
  script.send(["a", "b"], { acks: 1 });
  script.join();
  script.fetch(0, 1);
  script.commit(2);
  script.send(["c"], { acks: 1 });
  script.fault("kill", [1]);
  script.elect(2, { keep: 2 });
  return script.source();
}

function withRun(source: AuditSource): AuditSource {
  return { ...source, runEvents: () => [{ kind: "phase", phase: "faults", timeMs: source.endMs }] };
}

function ended(source = withRun(lossySource())): string {
  const { directory, end } = record(source);
  expect(end()).toBeNull();
  return directory;
}

function flipLastByte(path: string): void {
  const bytes = fs.readFileSync(path);
  fs.writeFileSync(
    path,
    bytes.map((byte, index) => (index === bytes.length - 1 ? byte ^ 1 : byte)),
  );
}

describe("a saved timeline", () => {
  test("gives the report of the original, and the request of its audit", async () => {
    const original = lossySource();
    const { directory, end } = record(original);
    end({ guarantee: ["ordered"] });
    const { source, request } = openTimeline(directory);
    const report = await auditCluster(source);
    expect(request).toEqual({ guarantee: ["ordered"] });
    expect(report.findings.map(({ kind }) => kind)).toEqual(["lost"]);
    expect(report).toEqual(await auditCluster(original));
  });

  test("is rejected if it was recorded on an unknown target", () => {
    const source = lossySource();
    Object.assign(source, { target: { kind: "external", name: "the cluster at staging:9093" } });
    expect(() => openTimeline(record(source).directory)).toThrow(
      "was recorded on the cluster at staging:9093, a target that this Holdfast does not have",
    );
  });

  test("has private files, and ignores what was appended after its audit", () => {
    const directory = ended();
    for (const name of fs.readdirSync(directory))
      expect(fs.statSync(join(directory, name)).mode & 0o777).toBe(0o600);
    const later = new FrameEncoder().encode({ kind: "phase", phase: "finished", timeMs: 1 }, []);
    fs.appendFileSync(join(directory, "run"), later);
    expect([...openTimeline(directory).source.runEvents()]).toMatchObject([{ phase: "faults" }]);
  });

  test.for(["supervisor", "run", "node-1.1.events", "node-2.2.metadata", "log-0", "end"])(
    "is rejected if %s is truncated at or within any frame, corrupt, foreign or missing",
    (name) => {
      const directory = ended();
      const other = ended();
      const file = join(directory, name);
      const expectRejection = (problem: RegExp): void => {
        expect(() => openTimeline(directory)).toThrow(file);
        expect(() => openTimeline(directory)).toThrow(problem);
        expect(() => openTimeline(directory)).toThrow("Restore the run's directory");
      };
      const whole = fs.readFileSync(file);
      // A frame starts with its size.
      const starts: number[] = [];
      for (let at = 0; at < whole.length; at += whole.readUInt32BE(at)) starts.push(at);
      // The supervisor's last event follows the audit.
      const bytes = name === "supervisor" ? whole.subarray(0, starts.pop()) : whole;
      for (const size of starts.flatMap((at) => [at, at + 20])) {
        fs.writeFileSync(file, bytes.subarray(0, size));
        expectRejection(/is truncated/);
      }
      fs.writeFileSync(file, bytes);
      flipLastByte(file);
      expectRejection(/is corrupt/);
      fs.copyFileSync(join(other, name), file);
      expectRejection(/belongs to another timeline/);
      fs.rmSync(file);
      expectRejection(/is missing/);
    },
  );

  test.each([TIMELINE_VERSION - 1, TIMELINE_VERSION + 1])(
    "is rejected with version %i",
    (version) => {
      const directory = ended();
      const header = new FrameEncoder().encode({ version }, []);
      for (const name of ["end", "supervisor"]) {
        fs.writeFileSync(join(directory, name), header);
        expect(() => openTimeline(directory)).toThrow(
          `${join(directory, name)} has format version`,
        );
        expect(() => openTimeline(directory)).toThrow("Use the release that wrote it");
        fs.rmSync(join(directory, name));
      }
    },
  );

  test("is not found in an empty directory", () => {
    expect(() => openTimeline(emptyDirectory())).toThrow(/has no timeline.*--report/);
  });

  test.for([0, 4_000])("is removed whole if it exceeds %d bytes", (maxBytes) => {
    const { directory, end } = record(lossySource());
    fs.writeFileSync(join(directory, ".gitignore"), "*");
    expect(end({}, maxBytes)).toContain(`larger than the limit of ${maxBytes} bytes`);
    expect(fs.readdirSync(directory)).toEqual([".gitignore", "end"]);
    expect(() => openTimeline(directory)).toThrow(/did not save its evidence.*--max-evidence/);
  });
});

describe("the timeline of a killed run", () => {
  test("is inconclusive and reports no loss, wherever the kill has ended its files", async () => {
    const { runEvents } = delivered([0], {
      input: { isTopic: true },
      runEvents: eventsOfRun({ isStalled: true }),
    });
    const { directory } = record({ ...lossySource(), runEvents: () => runEvents });
    for (const name of ["run", "node-1.1.events"]) {
      const path = join(directory, name);
      const headerBytes = fs.readFileSync(path).readUInt32BE(0);
      for (let size = fs.statSync(path).size; size >= headerBytes; size -= Math.ceil(size / 20)) {
        fs.truncateSync(path, size);
        expect(
          await auditCluster(openTimeline(directory).source, { allow: ["acks-below-all"] }),
        ).toMatchObject({
          verdict: "inconclusive",
          findings: [],
          doubts: [{ reason: expect.stringContaining("no final logs") as string }],
        });
      }
    }
  });

  test("is read up to its last event, even if the audit had begun to save the logs", () => {
    const original = withRun(lossySource());
    const { directory, files } = record(original);
    fs.appendFileSync(files.create("log-0"), "torn");
    files.create("end", join(directory, "end.new"));
    const { source } = openTimeline(directory);
    expect(source).toMatchObject({ endMs: original.endMs, faults: original.faults, finalLogs: [] });
    expect([...source.events()]).toEqual([...original.events()]);
    expect([...source.runEvents()]).toEqual([...original.runEvents()]);
  });

  test("is rejected if a file is corrupt or missing", () => {
    const { directory } = record(withRun(lossySource()));
    flipLastByte(join(directory, "run"));
    expect(() => openTimeline(directory)).toThrow(`${join(directory, "run")} is corrupt`);
    fs.rmSync(join(directory, "node-2.2.events"));
    expect(() => openTimeline(directory)).toThrow("node-2.2.events is missing");
  });

  test("is removed by its supervisor only if it exceeds its limit", () => {
    const { directory, files } = record(lossySource());
    limitTimeline(files, { directory, maxBytes: 1_000_000 });
    expect(openTimeline(directory).source.isCutShort).toBe(true);
    limitTimeline(files, { directory, maxBytes: 100 });
    expect(fs.readdirSync(directory)).toEqual(["end"]);
    expect(() => openTimeline(directory)).toThrow("--max-evidence");
  });
});
