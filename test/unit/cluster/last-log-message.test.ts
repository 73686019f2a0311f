import { expect, test } from "vitest";
import { complaintsIn, dyingWords } from "../../../src/cluster/last-log-message.ts";

const line = (level: string, msg: string, more = {}) => JSON.stringify({ level, ...more, msg });
const OUTPUT = [
  line("warn", "a slip"),
  line("info", "registered"),
  line("fatal", "exiting", { error: { message: "EIO" } }),
  line("error", "nothing is decided"),
].join("\n");

test("a node that has ended is told of by what it called fatal, or else by its last line", () => {
  expect(dyingWords(OUTPUT)).toBe("exiting: EIO");
  expect(dyingWords("broker: bad configuration: x\n")).toBe("broker: bad configuration: x");
  expect(dyingWords("")).toBe("it has said nothing");
});

test("what a node complains of is told, and nothing else", () => {
  expect(complaintsIn(OUTPUT)).toEqual(["a slip", "nothing is decided"]);
});
