import pg from "pg";
import { describe, expect, test, vi } from "vitest";
import { addressText } from "../../../../../src/base/address.ts";
import { parseLocation } from "../../../../../src/run/application/addresses/location.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";

const VARIABLES = ["PGHOST", "PGHOSTADDR", "PGPORT", "PGSERVICE"];
const RELAY = { host: "127.0.0.1", port: 7 };

type Variables = Record<string, string>;

function inherit(env: Variables): void {
  for (const name of VARIABLES) vi.stubEnv(name, env[name]);
}

/** Returns the server that node-postgres would connect to. */
function serverOfClient(connectionString: string, env: Variables): string {
  inherit(env);
  return addressText(new pg.Client({ connectionString }));
}

test.for<[string, Variables, string]>([
  ["postgres://app@db/shop", {}, "db:5432"],
  ["postgres://app@db/shop", { PGPORT: "5433" }, "db:5433"],
  ["postgres://app@db/shop", { PGPORT: "" }, "db:5432"],
  ["postgres://app@db/shop", { PGPORT: " 5433\r" }, "db:5433"],
  ["postgres://app@db:/shop", { PGPORT: "5433" }, "db:5433"],
  ["postgres://[::1]/shop", { PGPORT: "5433" }, "[::1]:5433"],
  ["postgresql://db:6432/shop", { PGHOST: "other", PGPORT: "5433" }, "db:6432"],
  ["postgres:///shop", { PGHOST: "db", PGPORT: "5433" }, "db:5433"],
  ["postgres://app:secret@/shop", { PGHOST: "::1" }, "[::1]:5432"],
  ["postgres://db:1/shop?port=6000", { PGPORT: "5433" }, "db:6000"],
  ["postgres:///shop?host=db&application_name=a&port=6000", { PGHOST: "other" }, "db:6000"],
  ["postgres://db/shop?port=1&port=6000", {}, "db:6000"],
])("%s with %j means %s, also to a client, which then reaches the relay", ([url, env, server]) => {
  const location = parseLocation(url, env);
  expect([addressText(location.address), serverOfClient(url, env)]).toEqual([server, server]);
  expect(serverOfClient(location.at(RELAY), env)).toBe(addressText(RELAY));
});

test.for<[string, Variables, string]>([
  ["postgresql+asyncpg://db/shop", { PGPORT: "5433" }, "db:5433"],
  ["postgres://db/shop?hostaddr=10.0.0.1", {}, "10.0.0.1:5432"],
  ["postgres://db/shop", { PGHOSTADDR: "127.0.0.1" }, "127.0.0.1:5432"],
  ["postgres://db:6432/shop", { PGSERVICE: "shop" }, "db:6432"],
  ["jdbc:postgresql://db/shop", { PGPORT: "5433" }, "db:5432"],
  ["mysql://db/shop?port=1", { PGPORT: "5433" }, "db:3306"],
])("%s with %j means %s", ([url, env, server]) => {
  expect(addressText(parseLocation(url, env).address)).toBe(server);
});

test("the relay's URL keeps the other parameters", () => {
  const location = parseLocation("postgres:///shop?host=db&sslmode=disable&myport=1&port=6000");
  expect(location.at(RELAY)).toBe("postgres://127.0.0.1:7/shop?sslmode=disable&myport=1");
});

test.for<[string, Variables, string]>([
  ["postgres:///shop", {}, "means a Unix socket"],
  ["postgres:///shop", { PGHOST: "/tmp" }, "means a Unix socket"],
  ["postgres://%2Ftmp/shop", {}, "means a Unix socket"],
  ["postgres://localhost/shop?host=/cloudsql/shop", {}, "means a Unix socket"],
  ["postgres://db/shop", { PGPORT: "fast" }, "not a number, in the URL or in PGPORT"],
  ["postgres://db/shop?service=shop", {}, "service file"],
  ["postgres://db/shop", { PGSERVICE: "shop" }, "service file"],
  ["postgres://db:6432/shop", { PGHOSTADDR: "10.0.0.1" }, "overridden by PGHOSTADDR"],
  ["postgres://a:1,b:2/shop", {}, "names several hosts"],
  ["postgres:///shop", { PGHOST: "a,b", PGPORT: "1,2" }, "names several hosts"],
])("%s with %j is rejected: it %s", ([url, env, message]) => {
  expect(() => parseLocation(url, env)).toThrow(message);
});

describe("a run", () => {
  const URL = "postgres://db/shop";
  const APP = { command: ["app"], feed: "stdin" };

  test("leads a variable to the port of the application's own PGPORT", () => {
    inherit({ PGPORT: "1" });
    const options = {
      ...APP,
      check: "true",
      env: { DB: URL, PGPORT: "5433" },
      dependencies: ["DB"],
    };
    expect(configOf(options).dependencies).toMatchObject([
      { location: { address: { port: 5433 } } },
    ]);
  });

  test("leads a variable to the port of the placeholder in PGPORT", () => {
    const env = { DB: URL, PGPORT: "{db.port}" };
    const options = { ...APP, check: "true", env, dependencies: ["DB", "db=db:5433"] };
    expect(configOf(options).dependencies[0]).toMatchObject({
      location: { address: { port: 5433 } },
    });
  });

  test.for([{}, { PGPORT: "{db.port}" }])(
    "leads a placeholder and its check to one port, with %j",
    (env) => {
      inherit({ PGPORT: "5433" });
      const { dependencies, delivery } = configOf({
        ...APP,
        env,
        dependencies: [`db=${URL}`],
        check: "nc {db.host} {db.port}",
      });
      expect(dependencies).toMatchObject([{ location: { address: { port: 5433 } } }]);
      expect(delivery.check).toBe("nc db 5433");
    },
  );
});
