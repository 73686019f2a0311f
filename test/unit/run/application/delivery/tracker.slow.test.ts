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
import { httpRequest } from "../../../../../src/run/application/delivery/common/http-request.ts";
import { ExecSink } from "../../../../../src/run/application/delivery/sinks/exec.ts";
import type { DeliveryOptions } from "../../../../../src/run/application/delivery/spec.ts";
import type { DeliveryTrackerDependencies } from "../../../../../src/run/application/delivery/tracker.ts";
import type { RunEvent, RunFact } from "../../../../../src/timeline/run-events.ts";
import type { EventReader } from "../../../../../src/timeline/writer.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { until } from "../../../../support/until.ts";
import { finish, trackerOf, trackerWithTimeline } from "./support.ts";

const accepted = String.raw`stdout:accepted (\S+)`;
const { signal } = new AbortController();
let path: string;

beforeEach(() => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-delivery-"));
  path = join(directory, "lines");
  return () => rmSync(directory, { recursive: true });
});

async function prepare(
  options: DeliveryOptions,
  writeStdin = (_line: string) => Promise.resolve(false),
) {
  const clock = new ManualClock();
  const events: RunEvent[] = [];
  const { tracker, append } = trackerWithTimeline(options, { clock, writeStdin }, events);
  await tracker.prepare();
  const print = (line: string, process = "application") =>
    tracker.onOutput({ timeMs: clock.wallMs(), process, stream: "stdout", text: line });
  const accept = (...ids: string[]) => {
    for (const id of ids) print(`accepted ${id}`);
  };
  const poll = async () => {
    await tracker.poll();
    return tracker.deliveries;
  };
  const pollLater = async () => {
    await clock.advance(1_000);
    return poll();
  };
  const finalSink = async () => (await finish(tracker)).sinks[0]!.contents!;
  return { events, tracker, append, clock, print, accept, poll, pollLater, finalSink };
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

test("an input that was not accepted is pending while one of two sinks has it", async () => {
  const bodies: string[] = [];
  const server = createHttpServer((request, response) => {
    void text(request).then((body) => {
      bodies.push(body);
      response.writeHead(500).end();
    });
  });
  writeFileSync(path, "");
  const { tracker, print, pollLater } = await prepare({
    feed: `http://127.0.0.1:${await listen(server)}/`,
    expect: [`exec:cat ${path}`, "stdout:event (.*)"],
  });
  tracker.pauseFeed(true);
  tracker.startFeed();
  await tracker.feedControl!.send([null, null]);
  expect((await pollLater()).ids).toEqual([]);
  writeFileSync(path, bodies[1]!);
  const deliveries = await pollLater();
  expect([deliveries.unaccepted.get(0)?.error, deliveries.isPending(0)]).toEqual([
    expect.stringContaining("HTTP 500"),
    true,
  ]);
  writeFileSync(path, "");
  expect((await pollLater()).firstPending).toBe(1);
  writeFileSync(path, bodies[1]!);
  expect((await pollLater()).firstPending).toBe(0);
  print(`event ${bodies[1]}`);
  expect((await pollLater()).isPending(0)).toBe(false);
  expect((await finish(tracker)).ids).toHaveLength(1);
});

test.for([
  [undefined, 1],
  [[2], 0],
] as const)(
  "with outputsPerInput %j, one output completes %d inputs",
  async ([outputsPerInput, count]) => {
    const { accept, print, poll } = await prepare({
      accepted,
      expect: ["stdout:done (.*)"],
      outputsPerInput,
    });
    accept("a");
    print("done a");
    expect((await poll()).arrivedCount).toBe(count);
  },
);

describe("accepted ids", () => {
  test("a poll that may lag reads a sink again only for an id that stays pending", async () => {
    const { tracker, clock, print, accept, poll } = await prepare({
      accepted,
      expect: ["stdout:done (.*)"],
    });
    accept("a");
    print("done a");
    print("done b");
    await poll();
    await clock.advance(1_000);
    accept("b");
    await tracker.poll({ mayLag: true });
    expect(tracker.deliveries.arrivedCount).toBe(1);
    await clock.advance(500);
    await tracker.poll({ mayLag: true });
    expect(tracker.deliveries.arrivedCount).toBe(2);
  });

  test("an arrival counts although it was read before its acceptance", async () => {
    const { print, accept, poll, pollLater, finalSink } = await prepare({
      accepted,
      expect: ["stdout:done (.*)"],
    });
    accept("a");
    print("done b");
    print("done b", "other");
    expect(await poll()).toMatchObject({ ids: ["a"], arrivedCount: 0 });
    accept("b", "c", "b");
    expect(await pollLater()).toMatchObject({
      ids: ["a", "b", "c"],
      arrivedCount: 1,
      arrivalCount: 2,
      firstPending: 0,
      newestArrived: 1,
    });
    expect(await finalSink()).toMatchObject({ inputs: [1, 1], partitions: [0, 1], error: null });
  });

  test("polls count the different outputs of an input once, however often they read them", async () => {
    const { print, accept, pollLater } = await prepare({ accepted, expect: ["stdout:done (.*)"] });
    accept("a", "pending");
    for (const side of ["debit", "credit", "debit"]) print(`done a ${side}`);
    await pollLater();
    expect((await pollLater()).sinks[0]!.seenCount(0)).toBe(2);
  });

  test("a poll reports a repeated output once, however often it is read", async () => {
    const { print, accept, pollLater, events } = await prepare({
      accepted,
      expect: ["stdout:done (.*)"],
    });
    accept("a", "b", "pending");
    for (const id of ["a", "b", "b"]) print(`done ${id}`);
    await pollLater();
    await pollLater();
    const reads = events.filter((event) => event.kind === "sink-read");
    expect(reads.flatMap(({ repeated = [] }) => repeated)).toEqual([1]);
  });

  test("short reported ids need a location", async () => {
    const { tracker, accept } = await prepare({ accepted, expect: ["stdout:done (.*)"] });
    accept("1", "2", "3");
    await expect(tracker.poll()).rejects.toThrow("id-at: /id");
    await expect(tracker.finish()).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  });

  test("a short reported id counts only at its location", async () => {
    const options = { accepted, expect: ["stdout:done (.*)"], idAt: ["/id"] };
    const { tracker, accept, print } = await prepare(options);
    accept("1", "2", "3");
    print('done {"id":2,"quantity":1}');
    expect((await finish(tracker)).sinks[0]!.contents!.inputs).toEqual([1]);
  });

  test("a poll before the preparation does not accept the ids of an earlier run", async () => {
    const options = { accepted: `file:${path}`, expect: ["stdout:(.*)"] };
    await prepare(options);
    writeFileSync(path, "old\n");
    const tracker = trackerOf(options);
    await tracker.poll();
    await tracker.prepare();
    expect((await finish(tracker)).ids).toEqual([]);
  });

  const start = { kind: "process-start", process: "application" } as const;
  const stop = { ...start, kind: "process-exit" } as const;

  test.for<[string, RunFact, string, string[]]>([
    ["counts after an exit", { ...stop, ownCode: 0 }, "a-10\r\n\na-1", ["a-10", "a-1"]],
    ["counts after a stop", stop, "a-1\na-10\na-9", ["a-1", "a-10", "a-9"]],
    ["may be half of a counter after a stop", stop, "a-9\na-10\na-1", ["a-9", "a-10"]],
    ["may be half of a UUID after a crash", { ...stop, ownCode: 1 }, "3f-9a\n7c-", ["3f-9a"]],
  ])("a last line without a line break %s", async ([, exit, lines, ids]) => {
    const { tracker, append, poll } = await prepare({
      accepted: `file:${path}`,
      expect: ["stdout:(.*)"],
    });
    append(start);
    appendFileSync(path, lines);
    expect((await poll()).ids).toHaveLength(lines.match(/\S\r?\n/g)!.length);
    append(exit);
    expect((await finish(tracker)).ids).toEqual(ids);
  });

  test("the last line of a driver is awaited once the driver has ended, and counts once", async () => {
    const { tracker, append, poll } = await prepare({
      accepted: `file:${path}`,
      expect: ["stdout:(.*)"],
    });
    append(start);
    appendFileSync(path, "a\nb");
    append({ kind: "process-exit", process: "load", isDriver: true });
    expect((await poll()).pendingInputs()).toEqual([0, 1]);
    appendFileSync(path, "\nc");
    expect(await finish(tracker)).toMatchObject({ ids: ["a", "b", "c"], reused: new Set() });
  });
});

describe("a JSON result", () => {
  const rows = [
    { id: "k1", leg: "debit", note: '"],[{' },
    { id: "k1", leg: "credit", items: [{ of: "k1" }, { of: "k1", n: 2 }] },
    { id: "k2", leg: "debit" },
  ];
  const array = JSON.stringify(rows);

  test.for<[string, string, string | undefined, number[]]>([
    ["an array", array, undefined, [2, 1, 0]],
    ["an indented array", JSON.stringify(rows, null, 2), undefined, [2, 1, 0]],
    ["a wrapped array", `{"last":"k2","a":{"b":{},"c":${array}}}`, undefined, [2, 1, 0]],
    ["an array in an element", `[{"results":${array},"success":true}]`, undefined, [2, 1, 0]],
    ["a pointer through an element", `[{"results":${array}}]`, "/0/results/*/id", [2, 1, 0]],
    ["an element that lists others", '[{"id":"k1","after":["k2","k2"]}]', undefined, [1, 1, 0]],
    ["two arrays", '{"debits":["k1","k2"],"credits":["k1"]}', undefined, [2, 1, 0]],
    ["an id outside the arrays", '{"done":["k1","k2"],"current":"k3"}', undefined, [1, 1, 1]],
    ["arrays by id", '{"k1":["debit","credit"],"k2":["debit"]}', undefined, [2, 1, 0]],
    ["objects by id", '{"k1":{"sizes":[1,1]},"k2":{"sizes":[]}}', undefined, [1, 1, 0]],
    [
      "a pointer into an indented object",
      '{\n"a":{"id":"k1"},\n"b":{"id":"k2"}}',
      "/*/id",
      [1, 1, 0],
    ],
    ["a pointer into an array", array, "/*/id", [2, 1, 0]],
    ["a pointer through the wrapper", `{"n":"3","rows":${array}}`, "/rows/*/id", [2, 1, 0]],
    ["a pointer to one element", array, "/2/id", [0, 1, 0]],
    ["a pointer to the first element", array, "/0/id", [1, 0, 0]],
    [
      "a pattern",
      '[{"id": "k1"}, {"id": "k1", "n": 2}, {"id": "k2"}]',
      String.raw`pattern:"id": "(\w+)`,
      [2, 1, 0],
    ],
    ["the first of several lines", `${JSON.stringify(rows[1])}\n`, undefined, [1, 0, 0]],
    ["lines that are arrays", '["k1","k1.pdf"]\n["k2","k2.pdf"]\n', undefined, [1, 1, 0]],
  ])("has a row for each output: %s", async ([, result, idAt, counts]) => {
    writeFileSync(path, "");
    const { tracker, accept } = await prepare({
      accepted,
      expect: [`exec:cat ${path}`],
      idAt: idAt === undefined ? undefined : [idAt],
    });
    accept("k1", "k2", "k3");
    writeFileSync(path, result);
    const sink = (await finish(tracker)).sinks[0]!;
    expect([0, 1, 2].map((input) => sink.finalCount(input))).toEqual(counts);
    expect(sink.arrivalCount).toBe(counts.reduce((sum, count) => sum + count));
  });
});

describe("the form of an output", () => {
  /** Returns the gaps of a sink that had `early` before the first fault, and then also `late`. */
  async function gapsOf(early: string, late: string, options: DeliveryOptions = {}) {
    writeFileSync(path, "");
    const { accept, append, pollLater, finalSink } = await prepare({
      accepted,
      expect: [`file:${path}`],
      ...options,
    });
    accept("k1", "k2", "k3");
    appendFileSync(path, `${early}\n`);
    await pollLater();
    append({ kind: "step-begin", names: ["leader-crash"] });
    appendFileSync(path, `${late}\n`);
    return distinct((await finalSink()).gaps);
  }

  /** Outputs that differ in several ways have a gap for each. */
  function distinct<Gap>(gaps: readonly Gap[]): Gap[] {
    return [...new Map(gaps.map((gap) => [JSON.stringify(gap), gap])).values()];
  }

  /** Returns the early outputs of k1 and k3, and the late one of k2. */
  function forms(early: string, late: string): [string, string] {
    const outputs = ["k1", "k3"].map((id) => early.replaceAll("ID", id));
    return [outputs.join("\n"), late.replaceAll("ID", "k2")];
  }

  /** Like `gapsOf`, for a file that is rewritten as one JSON array. */
  async function gapsOfRows(kind: string, early: string[], late: string[]) {
    const write = (states: string[]) =>
      writeFileSync(path, JSON.stringify(states.map((state, at) => ({ id: `k${at}`, state }))));
    write([]);
    const { accept, append, pollLater, finalSink } = await prepare({
      accepted,
      expect: [kind + path],
    });
    accept("k0", "k1", "k2");
    write(early);
    await pollLater();
    append({ kind: "step-begin", names: ["leader-crash"] });
    write(late);
    return (await finalSink()).gaps;
  }

  test.for(["file:", "exec:cat "])("is that of an array's element in %s", async (kind) => {
    const gaps = await gapsOfRows(kind, ["done", "done"], ["done", "done", "failed"]);
    expect(gaps).toMatchObject([{ kind: "new-form", inputs: [2] }]);
  });

  test("is a gap of the early inputs too if their rows have changed since, so that the audit excuses it", async () => {
    const gaps = await gapsOfRows("exec:cat ", ["new", "new"], ["done", "done", "done"]);
    expect(gaps.map((gap) => "inputs" in gap && gap.inputs)).toEqual([[0, 1, 2]]);
  });

  test.for([
    ["text", (id: string, state: string) => Buffer.from(`{"id":"${id}","state":"${state}"}`), [2]],
    [
      "binary data",
      (id: string, state: string) => Buffer.from(`\x01"${id}"\x02${state}`),
      undefined,
    ],
  ] as const)("is read in a request's body of %s", async ([, bodyOf, inputs]) => {
    const requests = ["k0", "k1"].map((id) => [bodyOf(id, "done")]);
    const { tracker, append } = trackerWithTimeline(
      { accepted, expect: ["webhook:URL"] },
      { requestsTo: () => requests },
    );
    await tracker.prepare();
    for (const text of ["accepted k0", "accepted k1", "accepted k2"])
      tracker.onOutput({ timeMs: 0, process: "application", stream: "stdout", text });
    await tracker.poll();
    append({ kind: "step-begin", names: ["leader-crash"] });
    requests.push([bodyOf("k2", "failed")]);
    const { gaps } = (await finish(tracker)).sinks[0]!.contents!;
    expect(gaps).toMatchObject(inputs ? [{ kind: "new-form", inputs }] : []);
  });

  test.for(["file:", "exec:cat "])("is a gap in %s if it is new", async (kind) => {
    const [early, late] = forms("billed order ID", "ERROR gave up on ID");
    expect(await gapsOf(early, late, { expect: [kind + path] })).toEqual([
      {
        kind: "new-form",
        inputs: [1],
        line: "ERROR gave up on k2",
        earlierLine: "billed order k1",
      },
    ]);
  });

  test.for<[string, string, string, DeliveryOptions?]>([
    ["among bare ids", ...forms("ID", "failed:ID")],
    ["among JSON lines", ...forms('{"id":"ID"}', "[ERROR] id ID")],
    ["after a time", ...forms("2026-01-05T13:00:00Z ID", "2026-01-05T13:00:09Z FAILED ID")],
    [
      "in place of a second output",
      ...forms("got ID\npaid ID", "got ID\nlost ID"),
      { outputsPerInput: [2] },
    ],
    [
      "in a JSON value",
      ...forms('{"order":"ID","status":"billed"}', '{"order":"ID","status":"failed"}'),
    ],
    ["in a JSON field", ...forms('{"order":"ID","invoice":7}', '{"order":"ID","error":7}')],
    ["after the id", ...forms("order ID billed", "order ID failed")],
    ["beside a host", ...forms("ID billed host=alpha", "ID failed host=alpha")],
    ["at a column", ...forms("ID|billed", "ID|failed"), { idAt: ["column:1"] }],
    [
      "in one of two kinds",
      ...forms("ID held\nID paid", "ID held\nID void"),
      { outputsPerInput: [2] },
    ],
    [
      "in one of two alike",
      ...forms("ID 1 ok\nID 2 ok", "ID 1 ok\nID 2 no"),
      { outputsPerInput: [2] },
    ],
    [
      "in a boolean",
      ...forms('{"id":"ID","ok":true,"new":false}', '{"id":"ID","ok":false,"new":true}'),
    ],
    ["in a number", ...forms("ID|200", "ID|500")],
    [
      "with a null in place of a value",
      '{"id":"k1","n":1}\n{"id":"k3","n":2}',
      '{"id":"k2","n":null}',
    ],
    ["with a further field", ...forms('{"id":"ID"}', '{"id":"ID","error":"timeout"}')],
  ])("is a gap %s", async ([, early, late, options]) => {
    expect(await gapsOf(early, late, options)).toMatchObject([{ kind: "new-form", inputs: [1] }]);
  });

  test.for<[string, string, string, DeliveryOptions?]>([
    ["the input has an output too", ...forms("billed ID", "could not bill ID\nbilled ID")],
    [
      "times differ",
      ...forms("2026-01-31 23:59:59 1769903999 ID", "2026-02-01 00:00:01 1769904001 ID"),
    ],
    ["early outputs differ in that word", "k1 paid by alice\nk3 paid by bob", "k2 paid by carol"],
    ["a field is optional", '{"id":"k1","coupon":"x"}\n{"id":"k3"}', '{"id":"k2","coupon":"y"}'],
    ["an array is longer", ...forms('{"id":"ID","sizes":[1]}', '{"id":"ID","sizes":[1,2,3]}')],
    [
      "kinds change their order",
      ...forms("ID held\nID paid", "ID paid\nID held"),
      { outputsPerInput: [2] },
    ],
    ["an output is missing", ...forms("ID held\nID paid", "ID held"), { outputsPerInput: [2] }],
    ["a second output is slow", "got k1", "paid k1", { outputsPerInput: [2] }],
    ["idAt selects it", "new k1", "updated k2", { idAt: [String.raw`pattern: (\S+)`] }],
  ])("is no gap if %s", async ([, early, late, options]) => {
    expect(await gapsOf(early, late, options)).toEqual([]);
  });
});

describe.each(["feed", "accepted"] as const)("the file of --%s", (option) => {
  const options = () => ({ [option]: `file:${path}`, expect: ["stdout:(.*)"] });

  test("is refused and kept if no run has written it", async () => {
    writeFileSync(path, "a year of work\n");
    await expect(prepare(options())).rejects.toThrow("no run has written it");
    expect(readFileSync(path, "utf8")).toBe("a year of work\n");
  });

  test.each(["has ended", "was killed"])("is emptied after a run that %s", async (end) => {
    const { tracker } = await prepare(options());
    appendFileSync(path, "order-1\n");
    if (end === "has ended") await tracker.finish();
    await prepare(options());
    expect(readFileSync(path, "utf8")).toBe("");
  });

  test("is refused if the user has written it since the last run", async () => {
    await finish((await prepare(options())).tracker);
    writeFileSync(path, "a year of work\n");
    await expect(prepare(options())).rejects.toThrow("no run has written it");
  });
});

test("an id is reused if another line reports it again", async () => {
  const { tracker, accept } = await prepare({ accepted, expect: ["stdout:done (.*)"] });
  accept("a accepted a", "b", "c", "b");
  expect(await finish(tracker)).toMatchObject({ ids: ["a", "b", "c"], reused: new Set([1]) });
});

describe("a fed id with a location", () => {
  const KINDS = {
    debit: String.raw`pattern:debit (\S+)`,
    credit: String.raw`pattern:credit (\S+)`,
  };

  test.for<[NonNullable<DeliveryOptions["idAt"]>[number], string[], boolean]>([
    ["/id", ['{"id":ID}'], true],
    ["/id", ['{"id":"UUID"}'], true],
    ["/id", ['ERROR gave up on {"id":ID}'], false],
    [KINDS, ["debit ID at 1", "credit ID at 1"], true],
    [KINDS, ["debit ID and credit ID"], true],
    [KINDS, ["debit ID at 1", "debit ID at 2"], false],
  ])("at %j of %j has arrived: %s", async ([idAt, lines, hasArrived]) => {
    const sent: string[] = [];
    const { tracker, print, poll } = await prepare(
      { feed: "stdin", value: "{id} {uuid}", expect: ["stdout:(.*)"], idAt: [idAt] },
      (line) => Promise.resolve(sent.push(line) > 0),
    );
    tracker.startFeed();
    await tracker.stopFeed();
    const [id = "", uuid = ""] = sent[0]!.trim().split(" ");
    for (const line of lines)
      print(line.replaceAll(/(UU)?ID/g, (name) => (name === "ID" ? id : uuid)));
    expect((await poll()).hasArrived(0)).toBe(hasArrived);
    expect((await finish(tracker)).isComplete((sink) => sink.finalCount(0))).toBe(hasArrived);
  });
});

describe("file sink", () => {
  const options = () => ({ accepted, expect: [`file:${path}`] });

  test("skips the old contents, and waits for an incomplete line", async () => {
    writeFileSync(path, "7-2\n");
    const { accept, pollLater, finalSink } = await prepare(options());
    accept("7-1", "7-2", "7-12");
    appendFileSync(path, "7-1");
    expect(await pollLater()).toMatchObject({ arrivedCount: 0 });
    appendFileSync(path, "2\n");
    expect(await finalSink()).toMatchObject({ inputs: [2], error: null });
  });

  test("reflects a file that the application has truncated and written again", async () => {
    writeFileSync(path, "x\n");
    const { accept, pollLater, finalSink } = await prepare(options());
    accept("a", "b", "c");
    appendFileSync(path, "a\n");
    expect(await pollLater()).toMatchObject({ arrivedCount: 1 });
    writeFileSync(path, "b\nc\nc");
    expect(await finalSink()).toMatchObject({ inputs: [1, 2, 2], error: null });
  });

  test.for([
    ["b\nc\n", []],
    ["a\nb\nc\n", [{ kind: "old-rows", inputs: [1] }]],
  ] as const)("has a gap if a rewrite may have kept an old line: %j", async ([lines, gaps]) => {
    writeFileSync(path, "b\n");
    const { accept, finalSink } = await prepare(options());
    accept("a", "b", "c");
    writeFileSync(path, lines);
    expect((await finalSink()).gaps).toEqual(gaps);
  });

  test.for([undefined, 2])(
    "reads one JSON array by its elements, with the indent %s",
    async (indent) => {
      const write = (...rows: string[][]) => {
        writeFileSync(
          `${path}.new`,
          JSON.stringify(
            rows.map(([id, leg]) => ({ id, leg })),
            null,
            indent,
          ),
        );
        renameSync(`${path}.new`, path);
      };
      const { tracker, accept, pollLater } = await prepare({ ...options(), outputsPerInput: [2] });
      accept("k1", "k2");
      write(["k1", "debit"]);
      await pollLater();
      write(["k1", "debit"], ["k1", "credit"], ["k2", "debit"]);
      expect(await pollLater()).toMatchObject({ arrivedCount: 1 });
      const sink = (await finish(tracker)).sinks[0]!;
      expect([sink.finalCount(0), sink.finalCount(1), sink.contents!.gaps]).toEqual([2, 1, []]);
    },
  );

  test("has a gap for an id that its JSON array had before the run", async () => {
    writeFileSync(path, '["a"]');
    const { accept, finalSink } = await prepare(options());
    accept("a", "b");
    writeFileSync(path, '["a","b"]');
    expect((await finalSink()).gaps).toEqual([{ kind: "old-rows", inputs: [0] }]);
  });

  test.for(['{"id":"ID"}', '["ID"]', "[17] ID"])(
    "keeps the order of lines such as %s",
    async (line) => {
      const { accept, pollLater, finalSink } = await prepare(options());
      accept("a", "b");
      appendFileSync(path, `${line.replace("ID", "a")}\n`);
      await pollLater();
      appendFileSync(path, `${line.replace("ID", "b")}\n`);
      expect((await pollLater()).sinks[0]!.seenCount(0)).toBe(1);
      expect(await finalSink()).toMatchObject({ inputs: [0, 1], partitions: [0, 0] });
    },
  );

  test("has a gap if ids may be in a rotated file", async () => {
    const { accept, pollLater, finalSink } = await prepare(options());
    accept("a", "b");
    appendFileSync(path, "a\n");
    await pollLater();
    renameSync(path, `${path}.1`);
    appendFileSync(path, "b\n");
    expect((await finalSink()).gaps).toEqual([{ kind: "rotated" }]);
  });
});

describe("exec sink", () => {
  test("does not run at every poll", async () => {
    const { tracker, pollLater } = await prepare({
      feed: "stdin",
      expect: [`exec:echo >> ${path}`],
    });
    await tracker.poll();
    await tracker.poll();
    await pollLater();
    expect(readFileSync(path, "utf8")).toBe("\n\n");
  });

  test("has a gap for each id that it held before the run", async () => {
    writeFileSync(path, "a\nb\n");
    const { accept, finalSink } = await prepare({ accepted, expect: [`exec:cat ${path}`] });
    accept("a", "b", "c");
    appendFileSync(path, "c\na\n");
    expect((await finalSink()).gaps).toEqual([{ kind: "old-rows", inputs: [0, 1] }]);
  });

  test.for<[string, string, string[], number[]]>([
    ["has the id of a later input", "a\nc\n", ["c"], [0, 2]],
    ["has only ids of the baseline", "a\nb\n", ["c"], []],
    ["is followed by no input", "a\nb\n", [], [0, 1]],
  ])("fails before the run, and its first result %s", async ([, rows, later, inputs]) => {
    const { tracker, accept, pollLater, finalSink } = await prepare({
      accepted,
      expect: [`exec:cat ${path}`],
    });
    tracker.deliveries.read({ kind: "phase", phase: "baseline", timeMs: 0 });
    accept("a");
    writeFileSync(path, rows);
    await pollLater();
    accept("b");
    await pollLater();
    tracker.deliveries.read({ kind: "phase", phase: "faults", timeMs: 0 });
    accept(...later);
    appendFileSync(path, "c\n");
    await pollLater();
    const { gaps } = await finalSink();
    expect(gaps).toEqual(inputs.length === 0 ? [] : [{ kind: "old-rows", inputs }]);
  });

  test("has an error if the command fails", async () => {
    const { poll, finalSink } = await prepare({
      accepted,
      expect: ["exec:echo oops >&2; exit 3"],
    });
    expect((await poll()).sinkError).toContain("exited with code 3 (oops).");
    expect((await finalSink()).error).toContain("exited with code 3 (oops).");
  });

  test("rejects if the command hangs", async () => {
    await expect(
      new ExecSink(() => "sleep 600", { env: {} }, 1).read(ignore, signal),
    ).rejects.toThrow("did not finish within 1 ms");
  });

  test("leaves no background process", async () => {
    // The read ends only when the background process has closed its stdout.
    await expect(
      new ExecSink(() => "sleep 600 &", { env: {} }).read(ignore, signal),
    ).resolves.toBeUndefined();
  });
});

describe("HTTP", () => {
  test("the last response of a server that has stopped is its final contents", async () => {
    let body = "";
    const server = createHttpServer((_, response) => response.end(body));
    const { clock, accept, pollLater, finalSink } = await prepare({
      accepted,
      expect: [`http://127.0.0.1:${await listen(server)}`],
    });
    accept("a", "b");
    body = '["b"]';
    for (let poll = 0; poll < 3; poll += 1) await pollLater();
    await once(server.close(), "close");
    expect(await finalSink()).toMatchObject({
      inputs: [1],
      gaps: [{ kind: "server-stopped", firstMs: clock.wallMs() - 2_000, lastMs: clock.wallMs() }],
    });
  });

  /** Returns the final read of a server that has these bodies and Link headers at `/rows`, `/rows?1` and so on. */
  async function readPages(pagesAt: (origin: string) => [body: string, link: string][]) {
    let pages: ReturnType<typeof pagesAt> = [];
    const server = createHttpServer(({ url = "", headers }, response) => {
      const [body, link = ""] = pages[Number(url.split("?")[1] ?? 0)] ?? [];
      response.writeHead(headers.authorization === undefined ? 401 : 200, { link }).end(body);
    });
    const host = `127.0.0.1:${await listen(server)}`;
    const { accept, finalSink } = await prepare({ accepted, expect: [`http://u:p@${host}/rows`] });
    accept("k1", "k2", "k3");
    pages = pagesAt(`http://${host}`);
    return await finalSink();
  }

  test("a sink has the rows of each page to which it links", async () => {
    const contents = await readPages((origin) => [
      [
        '{"rows":["k1"],"next":"k2"}',
        '<?9>; rel="next-archive", <?1>; title="a, <b>"; rel="last next"',
      ],
      ['{"rows":["k2"]}', `</rows>; rel=prev, <${origin}/rows?2>; REL=next`],
      ['{"rows":["k3","k3.pdf"]}', '</rows>; rel="next"'],
    ]);
    expect(contents).toMatchObject({ inputs: [0, 1, 2, 2], gaps: [], error: null });
  });

  test("a sink ends at empty pages that link to further ones", async () => {
    const contents = await readPages(() =>
      ["k1\nk2", "k3", "", "", "k1"].map((body, page) => [body, `<?${page + 1}>; rel="next"`]),
    );
    expect(contents).toMatchObject({ inputs: [0, 1, 2], error: null });
  });

  test("a sink whose next page has another origin cannot be read", async () => {
    const other = createHttpServer((_, response) => response.end("k2"));
    const origin = `http://127.0.0.1:${await listen(other)}`;
    const { error } = await readPages(() => [["k1", `<${origin}/rows>; rel="next"`]]);
    expect(error).toContain(`its next page is at ${origin}`);
  });

  test("a request without a response rejects", async () => {
    const url = `http://127.0.0.1:${await listen(createHttpServer())}`;
    await expect(httpRequest(url, { timeoutMs: 1, signal })).rejects.toThrow("within 1 ms");
  });

  test("a 2xx response accepts an input only if it matches acceptedBody", async () => {
    const bodies = ['{"error":"NOT_STORED"}', '{"offset":7}'];
    const server = createHttpServer((_, response) => response.end(bodies.shift()));
    const feed = `http://127.0.0.1:${await listen(server)}/`;
    const { tracker, clock, poll } = await prepare({ feed, acceptedBody: '"offset":' });
    tracker.startFeed();
    await until(async () => (await poll()).inputError !== null, "the input fails");
    expect(tracker.deliveries.inputError).toBe(
      'the response does not match --accepted-body: {"error":"NOT_STORED"}',
    );
    await clock.advance(100);
    expect((await finish(tracker)).ids).toHaveLength(1);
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
    const { tracker, clock, poll } = await prepare({
      feed,
      headers: { "X-Id": "{id}" },
      expect: ["stdout:(.*)"],
    });
    tracker.startFeed();
    await until(async () => (await poll()).inputError === "HTTP 503: busy", "the input fails");
    await clock.advance(100);
    const { ids, partitions } = await finish(tracker);
    expect(partitions).toEqual([0]);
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
      const [id] = (await finish(tracker)).ids;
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
    await clock.advance(200);
    expect((await finish(tracker)).ids.map((id) => `n=${id}`)).toEqual([lines[0], lines[2]]);
  });

  test("the TCP feed connects again after the server has closed the connection", async () => {
    const lines: string[] = [];
    const server = createServer((socket) =>
      socket.once("data", (line) => socket.on("close", () => lines.push(String(line))).end()),
    );
    const { tracker, clock } = await prepare({ feed: `tcp:${await listen(server)}`, ...options });
    tracker.startFeed();
    await until(() => lines.length === 1, "the first connection has closed");
    await clock.advance(100);
    await until(() => lines.length === 2, "the second connection has closed");
    const { ids, partitions } = await finish(tracker);
    expect([ids.map((id) => `n=${id}\n`), partitions]).toEqual([lines, [0, 1]]);
  });
});

test("without a sink, the feed keeps pace with the commits", async () => {
  const { tracker, clock, pollLater } = await prepare({ feed: "stdin" }, () =>
    Promise.resolve(true),
  );
  // The lines stand in for the records of a topic.
  const { deliveries } = tracker;
  deliveries.source = { name: "topic:orders", topic: "orders", isFed: true, hasDriver: false };
  deliveries.offsets.push(...Array.from({ length: 1_000 }, (_, offset) => offset));
  const sentAfterCommit = async (offset: number): Promise<number> => {
    const offsets = [{ topic: "orders", partition: 0, offset }];
    const lag = { group: "counter", startMs: 0, pending: 0, committed: offset, offsets };
    deliveries.read({ kind: "group-lag", timeMs: clock.wallMs(), ...lag });
    await tracker.poll();
    const { length } = deliveries.ids;
    return (await pollLater()).ids.length - length;
  };
  tracker.startFeed();
  expect((await pollLater()).ids.length).toBeGreaterThanOrEqual(10);
  expect(await sentAfterCommit(1)).toBeLessThanOrEqual(2);
  expect(await sentAfterCommit(deliveries.ids.length)).toBeGreaterThanOrEqual(10);
  await tracker.finish();
});

test("the feed keeps its rate from the beginning of a step to its end, although the sink lags", async () => {
  const clock = new ManualClock();
  const readers = [] as EventReader[];
  const append = (fact: RunFact): void => {
    for (const reader of readers) reader.read({ timeMs: clock.wallMs(), ...fact });
  };
  const timeline: DeliveryTrackerDependencies["timeline"] = {
    nowMs: () => clock.wallMs(),
    follow(reader) {
      readers.push(reader);
      return reader;
    },
    append,
  };
  let count = 0;
  const writeStdin = () => Promise.resolve((count += 1) > 0);
  const tracker = trackerOf(
    { feed: "stdin", expect: ["stdout:(.*)"] },
    { clock, timeline, writeStdin },
  );
  const sentAfter = async (fact: RunFact): Promise<number> => {
    append(fact);
    count = 0;
    await clock.advance(5_000);
    return count;
  };
  await tracker.prepare();
  tracker.startFeed();
  await tracker.poll();
  expect(await sentAfter({ kind: "step-begin", names: [] })).toBeGreaterThanOrEqual(50);
  expect(
    await sentAfter({ kind: "step-end", name: "", steps: [], outcome: "hit" }),
  ).toBeLessThanOrEqual(11);
  await tracker.finish();
});
