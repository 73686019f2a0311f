import { expect, test } from "vitest";
import { parseVariable } from "../../../src/server/config/environment.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { fc } from "../../support/fast-check.ts";
import { kafkaTool } from "../../support/java.ts";
import { AMBIGUOUS_VALUES, VARIABLE_VALUES } from "../../support/variable-values.ts";

const PIECES = ["\\", "\\", "\\\n", "\n", "\r", " ", "\t", "x", "n", "u0041", "=", ":", "#", "!"];

/** A line with only a backslash. After the end of the value, Java skips it, and we reject it like any other line. */
const LONE_BACKSLASH = /[\r\n][ \t]*\\[\r\n]/;

test("Kafka's image reads the variables of the unit tests as they expect", async () => {
  const texts = [...VARIABLE_VALUES, ...AMBIGUOUS_VALUES].map(([, text]) => text);
  expect(await valuesOnKafka(texts)).toEqual([
    ...VARIABLE_VALUES.map(([, , value]) => value),
    ...AMBIGUOUS_VALUES.map(() => null),
  ]);
});

test("reads 3,000 random variables as Kafka's image does", async () => {
  const arbitrary = fc.string({ unit: fc.constantFrom(...PIECES), maxLength: 10 });
  const texts = await fc.sample(arbitrary, { numRuns: 3_000, seed: 1 });
  const expected = await valuesOnKafka(texts);
  const differences = texts.flatMap((text, index) => {
    const { value, problem } = parseVariable(text);
    const ours = problem === undefined ? value : null;
    if (ours === null && LONE_BACKSLASH.test(text)) return [];
    return ours === expected[index] ? [] : JSON.stringify({ text, ours, kafka: expected[index] });
  });
  expect(differences).toEqual([]);
});

/** Returns null for a text that is not one value on Kafka. */
async function valuesOnKafka(texts: readonly string[]): Promise<(string | null)[]> {
  const output = await withTemporaryFolder((folder) =>
    kafkaTool("test/compat/config/VariableProbe.java", [folder, ...texts]),
  );
  const lines = output.split("\n").slice(0, -1);
  return lines.map((line) => (line === "-" ? null : Buffer.from(line, "hex").toString()));
}
