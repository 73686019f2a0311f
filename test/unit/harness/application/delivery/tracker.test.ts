import { once } from "node:events";
import {
  appendFileSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import { httpRequest } from "../../../../../src/harness/application/delivery/common/http-request.ts";
import { ExecSink } from "../../../../../src/harness/application/delivery/sinks/exec.ts";
import { DeliveryTracker } from "../../../../../src/harness/application/delivery/tracker.ts";
import type { RunOptions } from "../../../../../src/harness/engine/options.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { until } from "../../../../support/until.ts";

const accepted = String.raw`stdout:accepted (\S+)`;
const { signal } = new AbortController();
let path: string;

beforeEach(() => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-delivery-"));
  path = join(directory, "lines");
  return () => rmSync(directory, { recursive: true });
});

async function prepare(
  options: RunOptions,
  writeStdin = (_line: string) => Promise.resolve(false),
) {
  const clock = new ManualClock();
  const tracker = new DeliveryTracker({
    timeline: { append: () => undefined },
    options,
    clock,
    writeStdin,
    connect: () => expect.unreachable(),
  });
  await tracker.prepare();
  const print = (line: string, process = "application") =>
    tracker.onOutput({ timeMs: clock.wallMs(), process, stream: "stdout", text: line });
  const accept = (...ids: string[]) => {
    for (const id of ids) print(`accepted ${id}`);
  };
  const pollLater = async () => {
    await clock.advance(1_000);
    return tracker.poll();
  };
  const finalSink = async () => (await tracker.finish())!.sinks[0]!;
  return { tracker, clock, print, accept, pollLater, finalSink };
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

describe("accepted ids", () => {
  test("an arrival counts although it was read before its acceptance", async () => {
    const { tracker, print, accept, pollLater } = await prepare({
      accepted,
      expect: ["stdout:done (.*)"],
    });
    accept("a");
    print("done b");
    print("done b", "other");
    expect(await tracker.poll()).toMatchObject({ accepted: 1, arrived: 0 });
    accept("b", "c", "b");
    expect(await pollLater()).toMatchObject({
      accepted: 3,
      arrived: 1,
      arrivals: 2,
      firstPendingIndex: 0,
      lastArrivedIndex: 1,
    });
    expect(await tracker.finish()).toMatchObject({
      ids: ["a", "b", "c"],
      sinks: [{ indexes: [1, 1], lanes: [0, 1], error: null }],
    });
  });

  test("a poll before the preparation does not accept the ids of an earlier run", async () => {
    writeFileSync(path, "old\n");
    const tracker = new DeliveryTracker({
      timeline: { append: () => undefined },
      options: { accepted: `file:${path}`, expect: ["stdout:(.*)"] },
      writeStdin: () => expect.unreachable(),
      connect: () => expect.unreachable(),
    });
    await tracker.poll();
    await tracker.prepare();
    expect((await tracker.finish())?.ids).toEqual([]);
  });

  test("the accepted file is emptied, and its incomplete last line never counts", async () => {
    writeFileSync(path, "old\n");
    const { tracker } = await prepare({ accepted: `file:${path}`, expect: ["stdout:(.*)"] });
    appendFileSync(path, "a\r\n\nb-");
    expect(await tracker.poll()).toMatchObject({ accepted: 1 });
    appendFileSync(path, "1\nc-");
    expect((await tracker.finish())?.ids).toEqual(["a", "b-1"]);
  });
});

describe("file sink", () => {
  const options = () => ({ accepted, expect: [`file:${path}`] });

  test("skips the old contents, and waits for an incomplete line", async () => {
    writeFileSync(path, "7-2\n");
    const { accept, pollLater, finalSink } = await prepare(options());
    accept("7-1", "7-2", "7-12");
    appendFileSync(path, "7-1");
    expect(await pollLater()).toMatchObject({ arrived: 0 });
    appendFileSync(path, "2\n");
    expect(await finalSink()).toMatchObject({ indexes: [2], error: null });
  });

  test("reflects a file that the application has truncated and written again", async () => {
    writeFileSync(path, "x\n");
    const { accept, pollLater, finalSink } = await prepare(options());
    accept("a", "b", "c");
    appendFileSync(path, "a\n");
    expect(await pollLater()).toMatchObject({ arrived: 1 });
    writeFileSync(path, "b\nc\nc");
    expect(await finalSink()).toMatchObject({ indexes: [1, 2, 2], error: null });
  });

  test("has an error if ids may be in a rotated file", async () => {
    const { accept, pollLater, finalSink } = await prepare(options());
    accept("a", "b");
    appendFileSync(path, "a\n");
    await pollLater();
    renameSync(path, `${path}.1`);
    appendFileSync(path, "b\n");
    expect((await finalSink()).error).toContain("Turn off its rotation");
  });
});

describe("exec sink", () => {
  test("runs at most once a second", async () => {
    const { tracker, pollLater } = await prepare({
      feed: "stdin",
      expect: [`exec:echo >> ${path}`],
    });
    await tracker.poll();
    await tracker.poll();
    await pollLater();
    expect(readFileSync(path, "utf8")).toBe("\n\n");
  });

  test("does not count old rows, and has an error if one may stand for a new one", async () => {
    writeFileSync(path, "a\nb\n");
    const { accept, finalSink } = await prepare({ accepted, expect: [`exec:cat ${path}`] });
    accept("a", "b", "c");
    appendFileSync(path, "c\na\n");
    const sink = await finalSink();
    expect(sink).toMatchObject({ indexes: [2, 0], lanes: [-1, -1] });
    expect(sink.error).toContain("--reset");
  });

  test("has an error if the command fails", async () => {
    const { tracker, finalSink } = await prepare({
      accepted,
      expect: ["exec:echo oops >&2; exit 3"],
    });
    expect((await tracker.poll()).sinkError).toContain("exited with code 3 (oops).");
    expect((await finalSink()).error).toContain("exited with code 3 (oops).");
  });

  test("rejects if the command hangs", async () => {
    await expect(new ExecSink("sleep 600", {}, 1).read(ignore, signal)).rejects.toThrow(
      "did not finish within 1 ms",
    );
  });

  test("leaves no background process", async () => {
    // The read ends only when the background process has closed its stdout.
    await expect(new ExecSink("sleep 600 &", {}).read(ignore, signal)).resolves.toBeUndefined();
  });
});

describe("HTTP", () => {
  test.each([
    [1, true],
    [6, false],
  ])(
    "after %i polls of a server that then stops, a missing id is in doubt: %s",
    async (pollCount, isInDoubt) => {
      let body = "";
      const server = createHttpServer((_, response) => response.end(body));
      const { accept, pollLater, finalSink } = await prepare({
        accepted,
        expect: [`http://127.0.0.1:${await listen(server)}`],
      });
      accept("a", "b");
      body = '["b"]';
      for (let poll = 0; poll < pollCount; poll += 1) await pollLater();
      await once(server.close(), "close");
      const { indexes, error } = await finalSink();
      expect([indexes, error !== null]).toEqual([[1], isInDoubt]);
    },
  );

  test("a request without a response rejects", async () => {
    const url = `http://127.0.0.1:${await listen(createHttpServer())}`;
    await expect(httpRequest(url, { timeoutMs: 1, signal })).rejects.toThrow("within 1 ms");
  });

  test("only a 2xx response accepts an input", async () => {
    const requests: string[] = [];
    const server = createHttpServer((request, response) => {
      void text(request).then((body) => {
        const count = requests.push(
          `${request.url} ${request.headers["content-type"]} ${String(request.headers["x-id"])} ${body}`,
        );
        return response.writeHead(count === 1 ? 503 : 202).end("busy");
      });
    });
    const feed = `http://127.0.0.1:${await listen(server)}/{id}`;
    const { tracker, clock } = await prepare({
      feed,
      headers: { "X-Id": "{id}" },
      expect: ["stdout:(.*)"],
    });
    tracker.startFeed();
    await until(
      async () => (await tracker.poll()).feedError === "HTTP 503: busy",
      "the input fails",
    );
    await clock.advance(50);
    const { ids, lanes } = (await tracker.finish())!;
    expect(lanes).toEqual([0]);
    expect(requests[1]).toBe(`/${ids[0]} application/json ${ids[0]} {"id":${ids[0]}}`);
  });
});

describe("line feeds", () => {
  const options = { value: "n={id}", expect: ["stdout:(.*)"] };

  test("the file feed replaces the old contents, and its ids differ between runs", async () => {
    const firstIds = new Set<string | undefined>();
    for (let run = 0; run < 2; run += 1) {
      const { tracker } = await prepare({ feed: `file:${path}`, ...options });
      tracker.startFeed();
      const [id] = (await tracker.finish())!.ids;
      expect(id).toMatch(/^[3-9]\d{13}$/);
      expect(readFileSync(path, "utf8")).toBe(`n=${id}\n`);
      firstIds.add(id);
    }
    expect(firstIds.size).toBe(2);
  });

  test("the stdin feed accepts only the lines that were written", async () => {
    const lines: string[] = [];
    const { tracker, clock } = await prepare({ feed: "stdin", ...options }, (line) =>
      Promise.resolve(lines.push(line) !== 2),
    );
    tracker.startFeed();
    await clock.advance(100);
    expect((await tracker.finish())?.ids.map((id) => `n=${id}`)).toEqual([lines[0], lines[2]]);
  });

  test("the TCP feed connects again after the server has closed the connection", async () => {
    const lines: string[] = [];
    const server = createServer((socket) =>
      socket.once("data", (line) => socket.on("close", () => lines.push(String(line))).end()),
    );
    const { tracker, clock } = await prepare({ feed: `tcp:${await listen(server)}`, ...options });
    tracker.startFeed();
    await until(() => lines.length === 1, "the first connection has closed");
    await clock.advance(50);
    await until(() => lines.length === 2, "the second connection has closed");
    const { ids, lanes } = (await tracker.finish())!;
    expect([ids.map((id) => `n=${id}\n`), lanes]).toEqual([lines, [0, 1]]);
  });
});
