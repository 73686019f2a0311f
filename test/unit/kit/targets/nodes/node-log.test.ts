import { expect, test } from "vitest";
import { exitReasonIn } from "../../../../../src/kit/targets/nodes/node-log.ts";

const line = (level: string, msg: string, more = {}) => JSON.stringify({ level, ...more, msg });
const OUTPUT = [
  line("warn", "unknown config key"),
  line("info", "registered"),
  line("fatal", "exiting", { error: { message: "EIO" } }),
  line("error", "request failed"),
].join("\n");

test("exitReasonIn returns the fatal message, or the standard error if there is none", () => {
  expect(exitReasonIn(OUTPUT)).toBe("exiting: EIO");
  expect(exitReasonIn("broker: bad configuration: x\n")).toBe("broker: bad configuration: x");
  expect(exitReasonIn("")).toBe("It logged nothing");
});
