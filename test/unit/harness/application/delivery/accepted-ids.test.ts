import { expect, test } from "vitest";
import { AcceptedIds } from "../../../../../src/harness/application/delivery/common/accepted-ids.ts";

const UUID = "123e4567-e89b-12d3-a456-426614174000";
const FED = "31234567890120";

function search(origin: "fed" | "reported", ids: readonly string[], text: string) {
  const accepted = new AcceptedIds(origin, { append: () => undefined });
  for (const id of ids) accepted.add(id, 0, { lane: 0 });
  return accepted.find(text).map((index) => accepted.ids[index]);
}

test.each([
  ["4711-12", []],
  ["14711-1 4711-1a", []],
  ['{"id":"4711-1","again":"4711-1"}', ["4711-1"]],
  ["order_4711-1.", ["4711-1"]],
  ["4711-1-2", ["4711-1-2"]],
  ["größe (7) 4711-1", ["größe (7)", "4711-1"]],
  [`H${UUID}8`, [UUID]],
  [`G${UUID}`, []],
])("finds reported ids as whole tokens in %s", (text, found) => {
  expect(search("reported", ["4711-1", "4711-1-2", "größe (7)", UUID], text)).toEqual(found);
});

test.each([
  [`order${FED}x ${FED}`, [FED]],
  [`{"id":${FED}.0}`, [FED]],
  ['{"id":3.123456789012E13}', [FED]],
  ["3.123456789012e+13", [FED]],
  [`1${FED} ${FED}1`, []],
])("finds a fed id as a whole number in %s", (text, found) => {
  expect(search("fed", [FED], text)).toEqual(found);
});
