import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { enableLazySourceMaps } from "../../../../src/server/process/stacks.ts";

/** The one line of the error's stack, were it made at the beginning of a program that has a source map. */
function placeOf(error: Error): string {
  const folder = mkdtempSync(`${tmpdir()}/holdfast-stacks-`);
  const before = Object.getOwnPropertyDescriptor(Error, "prepareStackTrace")!;
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const map = { version: 3, sources: ["source.ts"], names: [], mappings: "AAEA" };
  writeFileSync(`${folder}/program.js.map`, JSON.stringify(map));
  const url = pathToFileURL(`${folder}/program.js`).href;
  const frame = {
    getFileName: () => url,
    getLineNumber: () => 1,
    getColumnNumber: () => 1,
    toString: () => `${url}:1:1`,
  };
  enableLazySourceMaps();
  try {
    const stack = Error.prepareStackTrace(error, [frame as unknown as NodeJS.CallSite]) as string;
    return stack.slice(stack.lastIndexOf("/") + 1);
  } finally {
    Object.defineProperty(Error, "prepareStackTrace", before);
  }
}

test("a stack names the place in the sources", () => {
  expect(placeOf(new Error("a bug"))).toBe("source.ts:3:1");
});

test("no source map is read because a client has hung up", () => {
  const error = Object.assign(new Error("write EPIPE"), { code: "EPIPE", syscall: "write" });
  expect(placeOf(error)).toBe("program.js:1:1");
});
