import { expect, test } from "vitest";
import { warningsIn, exitReason } from "../../../src/cluster/last-log-message.ts";

const line = (level: string, msg: string, more = {}) => JSON.stringify({ level, ...more, msg });
const OUTPUT = [
  line("warn", "a slip"),
  line("info", "registered"),
  line("fatal", "exiting", { error: { message: "EIO" } }),
  line("error", "nothing is decided"),
].join("\n");

test("a node that has ended is told of by what it called fatal, or else by its last line", () => {
  expect(exitReason(OUTPUT)).toBe("exiting: EIO");
  expect(exitReason("broker: bad configuration: x\n")).toBe("broker: bad configuration: x");
  expect(exitReason("")).toBe("it has said nothing");
});

test("what a node complains of is told, and nothing else", () => {
  expect(warningsIn(OUTPUT)).toEqual(["a slip", "nothing is decided"]);
});
