import { expect, test } from "vitest";
import { defaultConfigOf } from "../../../../../src/kit/targets/nodes/default-config.ts";
import { specOf } from "../../../../../src/server/config/keys.ts";

test("the kafka profile changes no default but the replication factor", () => {
  const changed = Object.entries(defaultConfigOf("kafka", 3)).filter(
    ([key, value]) => specOf(key)?.defaultText !== String(value),
  );
  expect(changed).toEqual([["default.replication.factor", 3]]);
});
