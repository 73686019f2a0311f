import { afterAll, describe, expect, test } from "vitest";
import { type Api, apiByKey, APIS, CONTROLLER_APIS } from "../../src/protocol/apis.ts";
import { parseVersions } from "../../src/protocol/codec/schema.ts";
import { checkVectors, grouped, report } from "./check.ts";
import { apiStatuses, isSupported } from "./api-status.ts";
import { type ApiVector, IS_OWN_SET, readVectors } from "./vectors.ts";

const statusOf = apiStatuses();

test("has a schema for every supported API", () => {
  const missing = [...statusOf].filter(
    ([key, status]) => isSupported(status) && apiByKey(key) === undefined,
  );
  expect(missing).toEqual([]);
});

describe.each(["requests", "responses"] as const)("protocol-%s", (file) => {
  const byKey = grouped(readVectors<ApiVector>(`protocol-${file}`), ({ key }) => key);
  const counts = { checked: 0, rejected: 0 };
  const skipped = new Map<string, number>();

  test.each(Object.values(APIS))("$name ($key): all versions match byte for byte", (api) => {
    const message = file === "requests" ? api.request : api.response;
    const vectors = byKey.get(api.key) ?? [];
    const { first, last } = parseVersions(message.versions);
    const versions = new Set(vectors.map(({ version }) => version));
    const all = Array.from({ length: last - first + 1 }, (_, index) => first + index);
    if (IS_OWN_SET) expect([...versions].toSorted((a, b) => a - b)).toEqual(all);
    counts.rejected += checkVectors(message, vectors);
    counts.checked += vectors.length;
  });

  test("skips only APIs that are unsupported, and counts them", () => {
    for (const [key, vectors] of byKey) {
      if (apiByKey(key) !== undefined) continue;
      const status = statusOf.get(key);
      expect(status, `${vectors[0]!.api} is in the table`).toBeDefined();
      expect(isSupported(status), `${vectors[0]!.api} is unsupported`).toBe(false);
      const reason = `${vectors[0]!.api} (${key}), ${status!} in docs/reference/protocol.md`;
      skipped.set(reason, vectors.length);
    }
  });

  afterAll(() => report(`protocol-${file}`, counts, skipped));
});

test("matches the controller APIs byte for byte, except the Raft APIs", () => {
  const vectors = readVectors<ApiVector>("protocol-controller");
  const controllerApis = new Map<number, Api>(
    Object.values(CONTROLLER_APIS).map((api) => [api.key, api]),
  );
  const keys = new Set(vectors.map(({ key }) => key));
  expect([...controllerApis.keys()].filter((key) => !keys.has(key))).toEqual([]);
  const skipped = new Map<string, number>();
  const counts = { checked: 0, rejected: 0 };
  for (const [api, own] of grouped(vectors, (vector) => `${vector.api} (${vector.key})`)) {
    const known = controllerApis.get(own[0]!.key);
    if (known === undefined) {
      skipped.set(`${api}, which Holdfast replaces with gRPC`, own.length);
      continue;
    }
    for (const [type, group] of grouped(own, (vector) => vector.type)) {
      counts.rejected += checkVectors(type === "request" ? known.request : known.response, group);
      counts.checked += group.length;
    }
  }
  report("protocol-controller", counts, skipped);
});
