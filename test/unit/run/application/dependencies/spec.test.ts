import { describe, expect, test } from "vitest";
import { addressText } from "../../../../../src/base/address.ts";
import { originOf, parseLocation } from "../../../../../src/run/application/addresses/location.ts";
import {
  dependencySpecsOf,
  describeDependency,
  withWebhooks,
} from "../../../../../src/run/application/dependencies/spec.ts";
import type { RunOptions } from "../../../../../src/run/engine/options/options.ts";
import { applicationSpecOf } from "../../../../../src/run/application/processes/spec.ts";
import { deliverySpecOf } from "../../../../../src/run/application/delivery/spec.ts";

describe("a location", () => {
  // The text with `HOST` for its address, that address as it is written, the one that it means, and the protocol.
  test.for([
    ["HOST", "db:5432", "db:5432", null],
    ["HOST", "[::1]:6379", "[::1]:6379", null],
    ["postgres://app:p@ss%2F;x@HOST/shop?sslmode=disable", "db", "db:5432", "postgresql"],
    ["postgresql+psycopg://app@HOST/shop", "db:6432", "db:6432", "postgresql"],
    ["jdbc:postgresql://HOST/shop?user=a@b&password=c", "db", "db:5432", "postgresql"],
    ["postgres://HOST/shop?sslmode=require", "db", "db:5432", "tcp"],
    ["jdbc:sqlserver://HOST;user=a@b;password=c", "db", "db:1433", "tcp"],
    ["jdbc:oracle:thin:@//HOST/shop", "db:1521", "db:1521", null],
    ["redis://:secret@HOST/0", "[::1]", "[::1]:6379", "tcp"],
    ["mysql://root@HOST", "db", "db:3306", "tcp"],
    ["mongodb://HOST/?directConnection=true", "db", "db:27017", "tcp"],
    ["http://HOST?to=a@b,c", "api", "api:80", "http"],
    ["HTTPS://HOST/v1/{id}", "api", "api:443", "tcp"],
  ] as const)("%s with %s", ([template, written, meant, protocol]) => {
    const location = parseLocation(template.replace("HOST", written));
    expect([addressText(location.address), location.protocol]).toEqual([meant, protocol]);
    expect(location.at({ host: "127.0.0.1", port: 7 })).toBe(
      template.replace("HOST", "127.0.0.1:7"),
    );
  });
});

test.for([
  ["jdbc:postgresql://db/shop?user=app@corp&password=open-sesame", "jdbc:postgresql://db"],
  ["jdbc:sqlserver://db:1433;user=app;password=open@sesame", "jdbc:sqlserver://db:1433"],
  ["postgres://app:open;sesame@db/shop", "postgres://db"],
  ["postgres://app:open/sesame@db/shop", ""],
  ["host=db password=open-sesame", ""],
  ["db:5432", "db:5432"],
] as const)("the origin of %s has no login", ([address, origin]) => {
  expect(originOf(address)).toBe(origin);
});

describe("the dependencies of a run", () => {
  const specsOf = (options: RunOptions, DB?: string) => {
    const application = applicationSpecOf(() => ({
      processes: { app: { command: ["app"] } },
      ...options,
    }));
    const servers = dependencySpecsOf(options.dependencies ?? ["DB"], application, { DB });
    return withWebhooks(servers, deliverySpecOf(options));
  };

  test("are the variables, the placeholders and the webhooks", () => {
    const dependencies = [
      "DB",
      "search=http://localhost:9200?a=b",
      { name: "cache", address: "c:1" },
    ];
    const specs = specsOf(
      { dependencies, feed: "stdin", expect: ["webhook:PAY"] },
      "postgres://db",
    );
    expect(specs.map(describeDependency)).toEqual([
      { name: "DB", protocol: "postgresql", origin: "variable" },
      { name: "search", protocol: "http", origin: "placeholder" },
      { name: "cache", protocol: null, origin: "placeholder" },
      { name: "PAY", protocol: "http", origin: "webhook" },
    ]);
  });

  const worker = (DB: string) => ({ command: ["app"], env: { DB } });
  test.for<[RunOptions, string | undefined, string]>([
    [{}, undefined, "The variable DB of --dependency is not set. Export it"],
    [{}, "", "The variable DB of --dependency has no host and port. Use HOST:PORT"],
    [{}, "host=db password=SECRET", "has no host and port"],
    [{}, "postgres://app:SECRET@/shop", "means a Unix socket"],
    [{}, "nats://app:SECRET@bus", "has no host and port"],
    [{}, "mongodb://app:SECRET@a:1,b:2/shop", "names several hosts"],
    [{}, "mongodb+srv://app:SECRET@cluster", "names several hosts"],
    [{ dependencies: ["postgres://app:SECRET@db?a=b"] }, undefined, "A --dependency has no name"],
    [{ dependencies: ["db="] }, undefined, "was not saved. Pass --dependency db=ADDRESS."],
    [{ feed: "stdin", expect: ["webhook:DB"] }, "db:1", "The dependency DB is named twice"],
    [{ processes: { a: worker("a:1"), b: worker("b:1") } }, undefined, "different servers in DB"],
  ])("reject %j with DB=%s", ([options, value, message]) => {
    expect(() => specsOf(options, value)).toThrow(message);
    expect(() => specsOf(options, value)).not.toThrow("SECRET");
  });
});
