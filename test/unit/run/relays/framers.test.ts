// The framers without sockets. test/field/relays.test.ts has PostgreSQL's real server and clients.
import { describe, expect, test } from "vitest";
import { HTTP } from "../../../../src/run/relays/protocols/http/framer.ts";
import { POSTGRESQL } from "../../../../src/run/relays/protocols/postgresql/framer.ts";
import {
  binaryValuesIn,
  encode,
} from "../../../../src/run/relays/protocols/postgresql/messages.ts";
import { statementsIn } from "../../../../src/run/relays/protocols/postgresql/sql.ts";
import {
  type Link,
  MAX_CALLS_IN_FLIGHT,
  type Protocol,
} from "../../../../src/run/relays/protocols/protocol.ts";
import { TCP } from "../../../../src/run/relays/protocols/tcp.ts";
import { fc } from "../../../support/fast-check.ts";

const message = (type: string, body: string) => encode(type, body).toString("latin1");
const HTTP_PIECES = [
  ..."POST / HTTP/1.1,HEAD / HTTP/1.1,HTTP/1.1 200 OK,HTTP/1.1 100 Go,HTTP/1.1 101 Up,,,,0,3,-3,abc".split(
    ",",
  ),
  ...["3", "-3", "1e99"].map((length) => `Content-Length: ${length}`),
  "Transfer-Encoding: chunked",
  "Content-Encoding: gzip",
].map((line) => `${line}\r\n`);
const POSTGRESQL_PIECES = [
  ...Array.from("PBDECSHQFdcfXZGWIs").flatMap((type) => [
    message(type, ""),
    message(type, "\0\0\0\0"),
  ]),
  message("Q", "insert; commit\0"),
  message("E", "VERROR\0C23505\0\0"),
  "Q\0\0\0\0",
  "D\0\0\0\u0020",
];

const STARTUP = "\0\0\0\u0009\0\u0003\0\0\0";

describe.each([
  ["HTTP", HTTP, "", HTTP_PIECES],
  ["PostgreSQL", POSTGRESQL, STARTUP, POSTGRESQL_PIECES],
])("%s", (_name, protocol, greeting, pieces) => {
  const piece = fc.oneof(
    { arbitrary: fc.constantFrom(...pieces), weight: 20 },
    fc.string({ unit: "binary-ascii", minLength: 1 }),
  );
  const read = fc.tuple(fc.boolean(), fc.array(piece, { minLength: 1, maxLength: 5 }), fc.nat(30));

  test("passes any bytes from either side unchanged, however they are split", async () => {
    await fc.assert(
      fc.property(fc.array(read, { size: "medium" }), (reads) => {
        const { feed, passed, finish } = open(protocol);
        const sent = { requests: greeting, responses: "" };
        feed("requests", greeting);
        for (const [isRequest, texts, split] of reads) {
          const side = isRequest ? "requests" : "responses";
          const text = texts.join("");
          sent[side] += text;
          feed(side, text.slice(0, split));
          feed(side, text.slice(split));
        }
        finish();
        expect(passed.requests).toBe(sent.requests);
        // PostgreSQL's framer may still wait for the rest of a message.
        expect(passed.responses).toBe(
          protocol === HTTP ? sent.responses : sent.responses.slice(0, passed.responses.length),
        );
      }),
      { numRuns: 300 },
    );
  });
});

test.each([
  ["HTTP", HTTP, "", "GET / HTTP/1.1\r\n\r\n"],
  ["PostgreSQL", POSTGRESQL, STARTUP, message("S", "")],
])("%s becomes TCP if its server never responds", (_name, protocol, greeting, call) => {
  const { feed, passed, isTcp } = open(protocol);
  const first = greeting + call.repeat(MAX_CALLS_IN_FLIGHT);
  const last = call + call.slice(0, 2);
  feed("requests", first);
  expect(isTcp()).toBe(false);
  feed("requests", last);
  expect([isTcp(), passed.requests === first + last]).toEqual([true, true]);
});

test.each([
  ["begin; Insert into t values (';commit'); END", "BEGIN INSERT! COMMIT"],
  ["/* commit; */ -- commit;\n(select 1)", "SELECT"],
  [String.raw`select e'\';', "a;b", $x$;$$;$x$, $1; update t`, "SELECT UPDATE!"],
  ["select * from t for update; select * from t for update skip locked", "SELECT! SELECT"],
  ["with a as (select 1) select 2; with a as (delete from t) select 2", "WITH WITH!"],
  ["copy t from stdin; copy t to stdout", "COPY! COPY"],
  ["create function f() begin atomic insert into t; insert into t; end", "CREATE"],
  ["secret; ; '", "OTHER"],
])("the statements of %s, with ! if they can deadlock", (sql, expected) => {
  const names = statementsIn(sql).map((each) => each.operation + (each.canDeadlock ? "!" : ""));
  expect(names.join(" ")).toBe(expected);
});

test.each([
  ["00000004 0012d687", "1234567"],
  ["00000008 00000001a7316703", "7100000003"],
  ["0000000e 0003 0002 0000 0000 0047 0000 0003", "7100000003"],
  ["0000000a 0001 0002 0000 0000 0047", "7100000000"],
  ["00000010 123e4567e89b12d3a456426614174000", "123e4567-e89b-12d3-a456-426614174000"],
])("reads the binary value %s", (hex, value) => {
  const bytes = Buffer.from(`0001${hex.replaceAll(" ", "")}0000`, "hex");
  expect(binaryValuesIn(bytes).split(" ")).toContain(value);
});

/** Opens a framer on a link without faults, which keeps the bytes that it gets. */
function open(protocol: Protocol) {
  const passed = { requests: "", responses: "" };
  const link: Link = {
    upstream: { host: "127.0.0.1", port: 1 },
    relayPorts: [2],
    inputsIn: () => [],
    isTargeted: () => false,
    isUnanswered: () => false,
    begin: (_request, bytes) => {
      link.send(bytes);
      return { inputs: new Set(), isSent: true, result: null };
    },
    send: (bytes) => (passed.requests += bytes.toString("latin1")),
    respond: (bytes) => (passed.responses += bytes.toString("latin1")),
    end: () => null,
    whenClientPauses: () => null,
    fallBack: () => {
      finish();
      framer = TCP.open(link);
    },
  };
  const first = protocol.open(link);
  let framer = first;
  const finish = () => link.send(framer.takeUnsent?.() ?? Buffer.alloc(0));
  const feed = (side: keyof typeof passed, text: string) => {
    if (text !== "")
      framer[side === "requests" ? "onRequest" : "onResponse"](Buffer.from(text, "latin1"));
  };
  return { feed, passed, finish, isTcp: () => framer !== first };
}
