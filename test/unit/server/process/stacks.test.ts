import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { DiskError } from "../../../../src/base/disk.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { enableLazySourceMaps } from "../../../../src/server/process/stacks.ts";

/** Returns the location in the error's stack trace, as if it was thrown at 1:1 of a script with a source map. */
function locationOf(error: Error): string {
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

test("maps a stack trace to the source file", () => {
  expect(locationOf(new Error("a bug"))).toBe("source.ts:3:1");
});

test("does not load a source map for a system error such as EPIPE", () => {
  const error = Object.assign(new Error("write EPIPE"), { code: "EPIPE", syscall: "write" });
  expect(locationOf(error)).toBe("program.js:1:1");
});

test("does not load a source map for the errors of a full disk", () => {
  expect(locationOf(new DiskError("ENOSPC", "/0.log", "writev"))).toBe("program.js:1:1");
  expect(locationOf(new KafkaError("KAFKA_STORAGE_ERROR"))).toBe("program.js:1:1");
});

test.each(["14 UNAVAILABLE: No connection established", ""])(
  "does not load a source map for the error %j of a failed gRPC call",
  (message) => {
    expect(locationOf(new Error(message))).toBe("program.js:1:1");
  },
);
