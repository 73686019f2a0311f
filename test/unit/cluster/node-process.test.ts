import { expect, test } from "vitest";
import { warningsIn, exitReason } from "../../../src/cluster/node-process.ts";

const line = (level: string, msg: string, more = {}) => JSON.stringify({ level, ...more, msg });
const OUTPUT = [
  line("warn", "unknown config key"),
  line("info", "registered"),
  line("fatal", "exiting", { error: { message: "EIO" } }),
  line("error", "request failed"),
].join("\n");

test("exitReason returns the fatal message, or the last line if there is none", () => {
  expect(exitReason(OUTPUT)).toBe("exiting: EIO");
  expect(exitReason("broker: bad configuration: x\n")).toBe("broker: bad configuration: x");
  expect(exitReason("")).toBe("no log output");
});

test("warningsIn returns only warnings and errors", () => {
  expect(warningsIn(OUTPUT)).toEqual(["unknown config key", "request failed"]);
});
