import { appendFileSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import {
  readRequestLog,
  RequestLogTail,
  RequestLogWriter,
} from "../../../../src/intercept/supervised/request-log.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { RecordingLogger } from "../../server/support/recording-logger.ts";

function setUp(maxFileBytes?: number) {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-request-log-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const path = join(folder, "requests.jsonl");
  const dependencies = {
    clock: new ManualClock({ polls: "manual" }),
    logger: new RecordingLogger(),
  };
  const open = () => new RequestLogWriter(dependencies, path, maxFileBytes);
  const read = async () =>
    (await readRequestLog(path)).map(({ correlationId, errors }) => [correlationId, errors]);
  return { ...dependencies, folder, path, open, read };
}

function request(correlationId: number) {
  const header = { api: "Heartbeat", apiVersion: 4, clientId: "app", correlationId };
  const sender = { port: 40_000, acks: null, timeoutMs: 0 };
  return { ...header, topics: [], groups: ["g"], transactionalIds: [], fault: null, sender };
}

test("has a request by the end of the tick, and its errors before the response is sent", async () => {
  const { open, read, clock } = setUp();
  const respond = open().add(request(1));
  clock.runPolls();
  expect(await read()).toEqual([[1, null]]);
  respond(["NOT_COORDINATOR"]);
  expect(await read()).toEqual([[1, ["NOT_COORDINATOR"]]]);
});

test("continues after a restart that follows a torn write", async () => {
  const { open, read, clock, path } = setUp();
  open().add(request(1));
  clock.runPolls();
  appendFileSync(path, '\n{"id":0,"err');
  open().add(request(2))([]);
  expect(await read()).toEqual([
    [1, null],
    [2, []],
  ]);
});

test("keeps the most recent requests within two files", async () => {
  const { open, read, folder } = setUp(1000);
  const writer = open();
  for (let id = 0; id < 100; id += 1) writer.add(request(id))([]);
  const sizes = readdirSync(folder).map((name) => statSync(join(folder, name)).size);
  expect(sizes.map((size) => size < 1200)).toEqual([true, true]);
  const ids = (await read()).map(([id]) => id);
  expect(ids.length).toBeGreaterThan(5);
  expect(ids).toEqual(ids.map((_, index) => 100 - ids.length + index));
});

test("does not fail a request if the file cannot be written", () => {
  const { open, folder } = setUp();
  rmSync(folder, { recursive: true });
  expect(() => open().add(request(1))([])).not.toThrow();
});

test("a tail yields each arrival and each response once, also when a new file begins", () => {
  const { open, path } = setUp(300);
  const writer = open();
  const tail = new RequestLogTail(path);
  onTestFinished(() => tail.close());
  const seen = [...tail.read()];
  for (let id = 1; id <= 6; id += 1) {
    const respond = writer.add(request(id));
    writer.flush();
    seen.push(...tail.read());
    respond([]);
    seen.push(...tail.read());
  }
  expect(statSync(`${path}.1`).size).toBeGreaterThan(0);
  expect(seen.map(({ correlationId, errors }) => [correlationId, errors])).toEqual(
    [1, 2, 3, 4, 5, 6].flatMap((id) => [
      [id, null],
      [id, []],
    ]),
  );
});
