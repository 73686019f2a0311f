import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import { savedFrom } from "../../../../../src/run/application/delivery/common/request-step.ts";
import { deliverySpecOf } from "../../../../../src/run/application/delivery/spec.ts";
import type { SetupStep } from "../../../../../src/run/application/options.ts";
import type { Program } from "../../../../../src/run/application/processes/spec.ts";
import { Setup, type SetupRun } from "../../../../../src/run/application/processes/setup.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import type { RunOptions } from "../../../../../src/run/engine/options/options.ts";
import { Saved } from "../../../../../src/run/application/delivery/common/saved.ts";
import { Redactor } from "../../../../../src/run/engine/secrets/secrets.ts";
import { LIVENESS_WORDS } from "../../../../../src/audit/report/findings/liveness.ts";
import type { RunFact } from "../../../../../src/timeline/run-events.ts";

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function setUp(steps: SetupStep[], run: Partial<SetupRun> = {}, timeoutMs = 60_000) {
  const saved = new Saved(steps);
  const events = [] as RunFact[];
  const to = (address: string) => (program: Program) => ({
    ...program,
    command: program.command.map((each) => each.replace("{db}", address)),
  });
  const setup = new Setup(steps, {
    timeline: { append: (fact) => void events.push(fact), nowMs: () => 0 },
    saved,
    brokers: "broker:1",
    env: {},
    routes: { direct: to("real"), relayed: to("relay") },
    timeoutMs,
  });
  const { signal } = new AbortController();
  const isDone = await setup.run({ signal, isUnderFaults: false, onWait: ignore, ...run });
  return { isDone, values: saved.values, events };
}

describe("the steps", () => {
  test("pass on their values, and only a body gets the address of a relay", async () => {
    const url = await serve((request, response) => {
      const { method, url: path, headers } = request;
      void text(request).then((body) => response.end(`${method} ${path} ${headers.from} ${body}`));
    });
    const { values } = await setUp([
      { command: `echo '{"at": ["{db}", "{brokers}"]}'`, save: { a: "/at/0", b: "/at/1" } },
      { url: `${url}/{a}`, header: { From: "{b}" }, body: "{db}", save: { c: "" } },
    ]);
    expect(values).toEqual({ a: "real", b: "broker:1", c: "POST /real broker:1 relay" });
  });

  test("pass a value to a command as text, in any quotes", async () => {
    const token = "1|a $(exit) `b` 'c' \"d\" \\e;";
    const url = await serve((_, response) => response.end(token));
    const { values } = await setUp([
      { url, save: { token: "" } },
      { command: `printf '%s\\n' {token} '{token}' "{token}"`, save: { lines: "" } },
    ]);
    expect(values["lines"]?.split("\n")).toEqual([token, token, token]);
  });

  test("escape a value in a JSON string and in a path or query, but not before the path", async () => {
    const url = await serve((request, response) => {
      void text(request).then((body) => response.end(`${request.url} ${body}`));
    });
    const json = JSON.stringify({ url, name: 'a/b "c"&+', list: ["d"] });
    const { values } = await setUp([
      { command: `echo '${json}'`, save: { url: "/url", name: "/name", list: "/list" } },
      { url: "{url}/{name}?q={name}", body: '{"a":"{name}","b":{list}}', save: { echo: "" } },
    ]);
    const escaped = "a%2Fb%20%22c%22%26%2B";
    expect(values["echo"]).toBe(String.raw`/${escaped}?q=${escaped} {"a":"a/b \"c\"&+","b":["d"]}`);
  });

  test("end at a failure", async () => {
    const command = "echo no such user >&2; exit 3";
    expect(await setUp([{ command }, { command: "echo 1", save: { a: "" } }])).toEqual({
      isDone: false,
      values: {},
      events: [
        {
          kind: "setup-failed",
          step: 1,
          action: command,
          error: "it exited with code 3 (no such user)",
        },
      ],
    });
  });

  test("quote no part of a secret", async () => {
    const token = "s3cret".repeat(100);
    const url = await serve((_, response) => response.writeHead(401).end(`{"bad":"${token}"}`));
    const errors: [SetupStep, string][] = [
      [{ url }, 'HTTP 401: {"bad":"…'],
      [{ command: `echo ${token} is bad >&2; exit 1` }, "it exited with code 1 (… is bad)"],
      [{ command: "echo s3cret; exit 1", save: { token: "" } }, "it exited with code 1"],
    ];
    for (const [step, error] of errors)
      expect(await setUp([step])).toMatchObject({ events: [{ error }] });
  });

  test.for([
    [[0, 404, 503], false, true],
    [[500], false, false],
    [[500], true, true],
  ] as const)("after %j, under faults: %s, succeed: %s", async ([all, isUnderFaults, isDone]) => {
    const statuses: number[] = [...all];
    const url = await serve((request, response) => {
      const status = statuses.shift() ?? 200;
      if (status === 0) request.socket.destroy();
      else response.writeHead(status).end("db: connection refused");
    });
    expect(await setUp([{ url }], { isUnderFaults })).toMatchObject({ isDone });
  });

  test("advise a longer start timeout if one runs out of time", async () => {
    const url = await serve((_, response) => response.writeHead(404).end());
    const [event] = (await setUp([{ url }], {}, 0)).events;
    if (event?.kind !== "setup-failed") throw new Error("The step has not failed");
    const breakdown = { cause: event.kind, ...event };
    expect(LIVENESS_WORDS["run-broke"]({ code: "run-broke", breakdown }).remedy).toContain(
      "raise --start-timeout",
    );
  });

  test("record no failure if the run ends while one is retried", async () => {
    const ended = new AbortController();
    const onWait = (subject: string) => subject.includes("code 7") && ended.abort();
    const result = await setUp([{ command: "exit 7" }], { signal: ended.signal, onWait });
    expect(result).toMatchObject({ isDone: false, events: [] });
  });
});

test("the remedy for a session that a restart has ended names setup", () => {
  const doubt = {
    code: "input-rejected",
    waitedMs: 30_000,
    error: "HTTP 401",
    isLockedOut: true,
  } as const;
  expect(LIVENESS_WORDS["input-rejected"](doubt).remedy).toContain("setup is not repeated");
});

describe("save", () => {
  test("follows RFC 6901, and keeps a 64-bit number exact", () => {
    const json = '{"a/b": {"~": 9007199254740993}, "list": [false]}';
    expect(savedFrom(json, { id: "/a~1b/~0", flag: "/list/0" })).toEqual({
      id: "9007199254740993",
      flag: "false",
    });
  });

  test("hides a value that a later step has replaced", () => {
    const { learn, redact: hide } = new Redactor([], {});
    const saved = new Saved([], learn);
    saved.add({ token: "of-the-admin" });
    saved.add({ token: "of-the-user" });
    expect(hide("of-the-admin, of-the-user")).toBe("[hidden], [hidden]");
  });

  test("hides the longest value, also as a URL has it", () => {
    const hide = hiderOf(["a token", "a token/2", "short"].map((each) => ["token", each]));
    expect(hide("a token/2 /a%20token%2F2 short a token")).toBe(
      "[hidden] /[hidden] short [hidden]",
    );
  });

  test("does not hide a saved number within a longer one, such as an id", () => {
    const hide = hiderOf([["cart", "100234"]]);
    expect(hide("/carts/100234 has 50010023400001, 1002345 and x100234")).toBe(
      "/carts/[hidden] has 50010023400001, 1002345 and x[hidden]",
    );
    expect(hide("Bearer%20100234 \\u0022100234")).toBe("Bearer%20[hidden] \\u0022[hidden]");
  });

  test.for<[string, string, boolean]>([
    ["status", "ok", false],
    ["status", "200", false],
    ["status", "accepted", false],
    ["state", "PENDING", false],
    ["password", "changeme", true],
    ["dbPass", "changeme", true],
    ["key", "minioadmin", true],
    ["session", "QWHDKZMX", true],
    ["session", "qWhdKzmx", true],
    ["session", "qwhdkzmxplrtvbnc", true],
  ])("the %s %s is hidden: %s", ([name, value, isHidden]) => {
    expect(hiderOf([[name, value]])(`3 ${value} records`)).toBe(
      `3 ${isHidden ? "[hidden]" : value} records`,
    );
  });

  test("an action waits for the values that were awaited before it, and for no later ones", () => {
    const saved = new Saved();
    const done = [] as number[];
    const first = saved.expect();
    const second = saved.expect();
    saved.whenKnown(() => done.push(1));
    const third = saved.expect();
    saved.whenKnown(() => done.push(2));
    const steps = [second, first, third].map((end) => (end(), [...done]));
    expect(steps).toEqual([[], [1], [1, 2]]);
  });

  test("names the members that there are, but not their values", () => {
    expect(() => savedFrom('{"jwt": "secret"}', { token: "/token" })).toThrow(
      /^cannot save \{token\}: the JSON has no value at \/token, only jwt$/,
    );
  });
});

describe("placeholders", () => {
  const login = { command: "./login", save: { token: "" } };
  const check = (options: RunOptions) =>
    configOf({ command: ["app"], feed: "topic:in", setup: [login], ...options });

  test.for<[RunOptions, string]>([
    [{ value: '{"id":{id},"of":{tenant}}' }, "Unknown placeholder {tenant} in --value"],
    [{ setup: undefined, headers: { a: "Bearer {token}" } }, "{token} in --header"],
    [{ value: "{id} query{ok}" }, "If it is text, write { ok }"],
    [{ feed: "http://localhost/{tenant}" }, "{tenant} in --feed"],
    [{ expect: ["http://localhost/{id}"] }, "{id} in a sink"],
    [{ expect: ['exec:curl -H "Session: {tokne}" x'] }, "{tokne} in a sink"],
    [{ expect: ["file:{token}.txt"] }, "Only exec:COMMAND and an HTTP URL"],
    [{ expect: ["file:%{token}.txt"] }, "Only exec:COMMAND and an HTTP URL"],
    [{ setup: [{ command: `psql -c "LIKE '%{token}%'"` }, login] }, "{token} in setup step 1"],
    [{ setup: [{ url: "http://a", body: "{{token}}" }, login] }, "{token} in setup step 1"],
    [{ check: "./check {tenant}" }, "{tenant} in --check"],
    [{ setup: [{ command: "./use '{token}'" }, login] }, "{token} in setup step 1"],
    [{ setup: [{ command: "x", save: { id: "" } }] }, "setup cannot save {id}"],
    [{ setup: [{ command: "x", save: { a: "a" } }] }, "JSON Pointer"],
  ])("rejects %j", ([options, message]) => {
    expect(() => check(options)).toThrow(message);
  });

  test.for<RunOptions>([
    { value: '{"id":{id},"a":{},"b":{"c":"{token}"},"d":"${topic} {{key}}"}' },
    { expect: [String.raw`stdout:(\d{14})\p{L}`, "exec:awk '{print}' ${OUT} | jq '{id}'"] },
    { check: `psql -c "select '{a}'" {brokers} {token} && curl -w %{http_code} x/{a,b}` },
    { setup: undefined, key: "{cart}:{id}", value: '{"query":"mutation{add(n:{id}){ok}}"}' },
    { setup: undefined, expect: ["http://localhost/?query={orders{id}}"], check: "xargs -I{x} a" },
    { setup: [{ url: "http://localhost:{port}/{job}", body: "{schema-registry}" }] },
  ])("accepts %j", (options) => {
    expect(() => check(options)).not.toThrow();
  });

  test("a sink with a saved name after % waits for setup", () => {
    const sink = `exec:psql -c "LIKE '%{token}%'"`;
    expect(
      deliverySpecOf({ feed: "topic:in", setup: [login], expect: [sink] }).sinks,
    ).toMatchObject([{ needsSetup: true }]);
  });
});

function hiderOf(saved: [name: string, value: string][]) {
  const { learn, redact } = new Redactor([], {});
  for (const [name, value] of saved) learn(name, value);
  return redact;
}
