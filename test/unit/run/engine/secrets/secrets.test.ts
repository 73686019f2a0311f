import { expect, test } from "vitest";
import { describeRisk } from "../../../../../src/audit/report/findings/risks.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { propertiesText } from "../../../../../src/kit/control/api/client-config.ts";
import { outputRecorderOf } from "../../../../../src/run/engine/trial/output-recorder.ts";
import {
  redactFact,
  redacting,
  redactReport,
} from "../../../../../src/run/engine/secrets/redacted.ts";
import { Redactor } from "../../../../../src/run/engine/secrets/secrets.ts";
import type { RunFact } from "../../../../../src/timeline/run-events.ts";
import type { TimelineWriter } from "../../../../../src/timeline/writer.ts";

const { redact } = new Redactor(
  [
    {
      env: { API_KEY: "key-of-the-run", TOPIC: "orders" },
      headers: { Authorization: "Bearer abcdef" },
      processes: {
        worker: {
          command: ["worker", "--db-password", "in-the-command"],
          env: { DB_SECRET: "key-of-the-run-too" },
        },
      },
    },
  ],
  {
    KAFKA_SASL_PASSWORD: "hunter22",
    DB_PASS: "hunter33",
    PWD: "/home/app",
    USE_TOKEN: "1",
    UNSET_TOKEN: undefined,
  },
);

test.for([
  ["sasl.password: hunter22", "sasl.password: [hidden]"],
  ["key-of-the-run-too, key-of-the-run", "[hidden], [hidden]"],
  ["got Bearer abcdef", "got [hidden]"],
  ["psql postgres://shop:pw@localhost:5432/db", "psql postgres://shop:[hidden]@localhost:5432/db"],
  ['--feed "shop:pw@localhost:8080/orders"', '--feed "shop:[hidden]@localhost:8080/orders"'],
  ["shop:pw@db/shop", "shop:[hidden]@db/shop"],
  ["postgres:17@sha256:1f2e mailto:a@example.com", "postgres:17@sha256:1f2e mailto:a@example.com"],
  ["PGPASSWORD='a b' psql", "PGPASSWORD=[hidden] psql"],
  ["http://localhost:80/?token=abc&all", "http://localhost:80/?token=[hidden]&all"],
  ["hunter33 in /home/app", "[hidden] in /home/app"],
  ["in-the-command", "[hidden]"],
  ['{"password": "a \\" b", "id": 1}', '{"password": [hidden], "id": 1}'],
  [String.raw`{\"apiKey\":\"abc\"}`, String.raw`{\"apiKey\":[hidden]}`],
  ["  password: abc", "  password: [hidden]"],
  ["ssl.key.password = abc", "ssl.key.password = [hidden]"],
  ["Authorization: Basic YTpi next", "Authorization: [hidden]"],
  ["Authorization: Token abc\nnext", "Authorization: [hidden]\nnext"],
  ['authorization: Digest username="app", response="abc"', "authorization: [hidden]"],
  ['{"Authorization":["ApiKey abc"]}', '{"Authorization":[hidden]}'],
  ["[('Authorization', 'Token abc')]", "[('Authorization', [hidden])]"],
  ['{"authorization":"Token abc","id":1}', '{"authorization":[hidden],"id":1}'],
  ['{"authorization": ["a", "b"], "id": 1}', '{"authorization": [hidden], "id": 1}'],
  ['{"authorization":null,"token":"abc"}', '{"authorization":[hidden],"token":[hidden]}'],
  ['{"authorization":[hidden],"id":1}', '{"authorization":[hidden],"id":1}'],
  ['{"Authorization"=>"Token abc", "id"=>1}', '{"Authorization"=>[hidden], "id"=>1}'],
  ["{ authorization: 'Token abc', id: 1 }", "{ authorization: [hidden], id: 1 }"],
  ['{"authorization": "Token " + "abc"}', '{"authorization": [hidden]'],
  ['{"authorization": "Token abc, cut sho', '{"authorization": [hidden]'],
  ["Authorization\tToken abc", "Authorization\t[hidden]"],
  ['[password] => abc, :token=>"a b"', "[password] => [hidden], :token=>[hidden]"],
  ["mysql --password \t abc -e x", "mysql --password \t [hidden] -e x"],
  ['mode=token  password="abc"', "mode=token  [hidden]"],
  ["Loading credentials  password: abc", "Loading credentials  [hidden] [hidden]"],
  ["app --use-token  --password abc", "app --use-token  [hidden] [hidden]"],
  ["token  curl -u a:abc", "token  [hidden] -u a:[hidden]"],
  ["password:\ttoken: abc", "password:\t[hidden] [hidden]"],
  [JSON.stringify({ msg: 'password="abc\\"' }), '{"msg":"password=[hidden]'],
  ['password="abc, cut sho\nnext', "password=[hidden]\nnext"],
  ["Authorization: 'Basic', 'abc'", "Authorization: [hidden]"],
  ["Authorization: 'Basic', 'app:abc'", "Authorization: [hidden]"],
  ['app --secret token="a b"c next', "app --secret [hidden] next"],
  ["the password is wrong", "the password is wrong"],
  ['curl -H "Authorization: Token abc" api', 'curl -H "Authorization: [hidden]" api'],
  [`-H 'Authorization: Token t="abc"' api`, "-H 'Authorization: [hidden]' api"],
  ['curl -H "Authorization: Token "abc api', 'curl -H "Authorization: [hidden]'],
  ['headers["Authorization"] = "Token abc"', 'headers["Authorization"] = [hidden]'],
  ["logged in with abcdef", "logged in with [hidden]"],
  ["bad token: Authorization: Token abc", "bad token: [hidden] [hidden]"],
  ["Topic authorization failed: orders", "Topic authorization failed: orders"],
  ["sent Bearer made-up-6", "sent Bearer [hidden]"],
  ["mysql --password abc -e x", "mysql --password [hidden] -e x"],
  ["psql --no-password -c x", "psql --no-password -c x"],
  ["curl -s -u elastic:abc localhost", "curl -s -u elastic:[hidden] localhost"],
  ["amqp://app:p@ss@broker/", "amqp://app:[hidden]@broker/"],
  ["tests passed: 3, first pass: 2", "tests passed: 3, first pass: 2"],
  ["sent 1 to orders", "sent 1 to orders"],
] as const)("%s becomes %s", ([text, expected]) => {
  expect(redact(text)).toBe(expected);
});

test.for([" => ", "=>", " -> ", " := ", "  = ", "\t=\t", ":\t", "\t", "  ", "      "])(
  "hides a password after the separator %j",
  (separator) => {
    for (const value of ["abc", '"a b"'])
      expect(redact(`password${separator}${value} next`)).toBe(`password${separator}[hidden] next`);
  },
);

test("hides all of a header with quotes in it, in JSON that is itself in a JSON string", () => {
  const headers = { authorization: 'Digest username="app", response="abc"', id: 1 };
  expect(redact(JSON.stringify(JSON.stringify(headers)))).toBe(
    String.raw`"{\"authorization\":[hidden],\"id\":1}"`,
  );
});

test("no text of the timeline keeps a secret", () => {
  const text = "with hunter22";
  const named = { name: text, topic: null };
  const quoting: RunFact[] = [
    { kind: "obstacle", code: "tool-failed", tool: "docker", error: text },
    { kind: "cluster-health", problems: [text] },
    { kind: "sink-read", sink: text, arrived: [], arrivalCount: 0, error: text },
    {
      kind: "sink-contents",
      sink: text,
      inputs: [],
      partitions: [],
      offsets: [],
      digests: [],
      gaps: [{ kind: "new-form", inputs: [0], line: text, earlierLine: text }],
      error: text,
    },
    {
      kind: "description",
      source: { ...named, isFed: true, hasDriver: false },
      sinks: [{ ...named, isAlternative: false }],
    },
  ];
  const facts = quoting.map((fact) => redactFact(fact, redact));
  const recordLine = outputRecorderOf({ append: (fact) => void facts.push(fact) }, redact);
  recordLine({ timeMs: 0, process: "application", stream: "stderr", text });
  expect(JSON.stringify(facts)).not.toContain("hunter22");
  expect(facts).toHaveLength(6);
});

test("hides a secret in each place where a report names the subject of a risk", () => {
  const risk = describeRisk({ code: "single-replica", subjects: ["replies-hunter22"] });
  const report: Partial<AuditReport> = {
    findings: [],
    warnings: [],
    doubts: [risk],
    risks: [risk],
    allowed: ["min-isr-1:replies-hunter22"],
    tested: ["committed-without-output:replies-hunter22"],
  };
  const redacted = redactReport(report as AuditReport, redact);
  expect(JSON.stringify(redacted)).not.toContain("hunter22");
  expect(redacted.doubts[0]?.remedy).toContain("single-replica:replies-[hidden]");
  expect(redacted.allowed).toEqual(["min-isr-1:replies-[hidden]"]);
});

test("hides a password in each spelling", () => {
  const password = 'p"a\\ss wörd';
  const hide = new Redactor([{ env: { KAFKA_PASSWORD: password } }], {}).redact;
  for (const text of [password, JSON.stringify(password), propertiesText({ login: password })])
    expect(hide(text)).toMatch(/^(login=|")?\[hidden\]"?$/);
});

test.for([
  [
    "https://hooks/services/T0/x7Kq2mPz9LwB4nRt",
    "404 for /services/T0/x7Kq2mPz9LwB4nRt",
    "404 for /[hidden]",
  ],
  [
    "https://hooks/in/ab12",
    "POST http://127.0.0.1:7/in/ab12/x",
    "POST http://127.0.0.1:7/[hidden]/x",
  ],
  ["http://hooks/ab12?k=c3", "/ab12?k=c3, /ab12, /ab123", "/[hidden], /[hidden], /ab123"],
  [
    "http://api/api",
    "src/api/main.js calls http://api/api",
    "src/api/main.js calls http://api/[hidden]",
  ],
  ["https://hooks.io/ab12", "hooks.io/ab12 hooks:443/ab12", "hooks.io/[hidden] hooks:443/[hidden]"],
  ["http://search:9200/", "GET /orders", "GET /orders"],
  ["https://hooks/?sig=x7Kq2mPz9LwB4nRt%3D", "bad x7Kq2mPz9LwB4nRt=", "bad [hidden]"],
  ["nats://x7Kq2mPz9LwB4nRt@bus:4222", "sent x7Kq2mPz9LwB4nRt", "sent [hidden]"],
  ["nats://s3cr3t@bus:4222", "nats://s3cr3t@127.0.0.1:7", "nats://[hidden]@127.0.0.1:7"],
  [
    "postgres://postgres:postgres@db/orders_of_the_shop",
    "postgres has orders_of_the_shop",
    "postgres has orders_of_the_shop",
  ],
] as const)("with the dependency %s, %s becomes %s", ([address, text, expected]) => {
  expect(new Redactor([{ dependencies: ["SERVER"] }], { SERVER: address }).redact(text)).toBe(
    expected,
  );
});

test("hides the password of a URL in the Compose project wherever it is repeated", () => {
  const hide = new Redactor([{}], {}, { "0.DATABASE_URL": "mysql://app:open-sesame@db/shop" })
    .redact;
  expect(hide("exec:mysql -popen-sesame shop")).toBe("exec:mysql -p[hidden] shop");
});

test.for([
  ["example", "./examples/reset.sh -pexample", "./examples/reset.sh -p[hidden]"],
  ["password", "--password abc password=def", "--password [hidden] password=[hidden]"],
] as const)(
  "the password %s leaves other uses of that word alone",
  ([password, text, expected]) => {
    expect(new Redactor([{}], {}, { "0.DB_PASSWORD": password }).redact(text)).toBe(expected);
  },
);

test("two sinks whose names differ only in a hidden part stay apart", () => {
  const facts: RunFact[] = [];
  const writer = { append: (fact: RunFact) => void facts.push(fact) } as unknown as TimelineWriter;
  const orders = "http://api/orders";
  const refunds = "http://api/refunds";
  const timeline = redacting(writer, new Redactor([{}], {}, { orders, refunds }));
  const first = `exec:curl ${orders}`;
  const second = `exec:curl ${refunds}`;
  timeline.append({
    kind: "description",
    source: { name: "topic:in", topic: "in", isFed: true, hasDriver: false },
    sinks: [first, second].map((name) => ({ name, topic: null, isAlternative: false })),
  });
  timeline.append({ kind: "sink-read", sink: second, arrived: [], arrivalCount: 0, error: null });
  const shown = "exec:curl http://api/[hidden]";
  expect(facts).toMatchObject([
    { sinks: [{ name: shown }, { name: `${shown} (2)` }] },
    { sink: `${shown} (2)` },
  ]);
});

test("hides each line of a secret that has several", () => {
  const hide = new Redactor(
    [{ env: { SIGNING_SECRET: "first-line\r\n        \n  second-line" } }],
    {},
  ).redact;
  expect(hide("read second-line")).toBe("read [hidden]");
  expect(hide("        at main")).toBe("        at main");
});

test.for([
  ["STRIPE_KEY", "made-up-0123456789", "bad made-up-0123456789", "bad [hidden]"],
  ["DSN", "app:pw@tcp(db:3306)/shop", "dial app:pw@tcp(db:3306)/shop", "dial [hidden]"],
  ["DSN", "app:pw@tcp({db.host}:{db.port})/shop", "app:pw@tcp(127.0.0.1:7)/shop", "[hidden]"],
  ["GROUP_DSN", "app:pw@tcp(db:3306)/shop", "app:pw@tcp(db:3306)/shop", "[hidden]"],
  ["MODE", "production", "in production", "in production"],
  ["SERVER", "{db.host}:{db.port}", "localhost:7", "localhost:7"],
  ["RETRY_TOPIC", "shop.orders.retried", "shop.orders.retried", "shop.orders.retried"],
  ["INPUT", "shop.orders.created", "shop.orders.created-0", "[hidden]-0"],
] as const)("with %s=%s in env, the output %s becomes %s", ([name, value, text, expected]) => {
  expect(new Redactor([{ env: { [name]: value } }], {}).redactOutput(text)).toBe(expected);
});

test("hides the token in the control URL, which an application may print", () => {
  const token = "0123456789abcdef0123456789abcdef";
  const { redactOutput } = new Redactor([{}], {}).forTrial({ HOLDFAST_CONTROL_TOKEN: token });
  expect(redactOutput(`GET http://127.0.0.1:9090/${token}/v1/status`)).toBe(
    "GET http://127.0.0.1:9090/[hidden]/v1/status",
  );
});
