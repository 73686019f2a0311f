import { readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { expect, test } from "vitest";

/**
 * Returns the modules that `path` imports statically, transitively. Dynamic and type-only imports
 * are excluded.
 */
function loadedWith(path: string, seen = new Set<string>()): ReadonlySet<string> {
  if (seen.has(path)) return seen;
  seen.add(path);
  if (!path.endsWith(".ts")) return seen;
  const text = readFileSync(path, "utf8");
  for (const [, clause = "", specifier = ""] of text.matchAll(
    /^(?:import|export)\s+([^;"]*?)\s*(?:from\s+)?"([^"]+)";/gms,
  )) {
    const names = /^\{(.*?)\}/s.exec(clause)?.[1];
    const isTypesOnly =
      clause.startsWith("type ") ||
      names?.split(",").every((name) => name.trim() === "" || name.trim().startsWith("type "));
    if (isTypesOnly === true) continue;
    loadedWith(
      specifier.startsWith(".") ? normalize(join(dirname(path), specifier)) : specifier,
      seen,
    );
  }
  return seen;
}

test("a single-node cluster does not load gRPC", () => {
  for (const entry of ["src/server/process/main.ts", "src/server/process/command-line.ts"]) {
    const loaded = [...loadedWith(entry)];
    expect(loaded.length).toBeGreaterThan(10);
    expect(loaded.filter((path) => /grpc|http2/.test(path))).toEqual([]);
  }
  // Check that this method does find static imports.
  expect([...loadedWith("src/rpc/grpc-rpc.ts")]).toContain("@grpc/grpc-js");
  expect([...loadedWith("src/server/process/main.ts")]).toContain("src/server/broker.ts");
});
