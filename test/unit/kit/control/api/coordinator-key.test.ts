import { expect, test } from "vitest";
import {
  coordinatorKeyOf,
  describeCoordinator,
} from "../../../../../src/kit/control/api/coordinator-key.ts";

test.for<[object, string]>([
  [{ group: "g" }, "coordinator of group g"],
  [{ transactionalId: "t" }, "coordinator of transactional id t"],
  [{ group: "g", topic: "jobs", partition: 0 }, "share coordinator of group g for jobs-0"],
])("%o selects the %s", ([input, description]) => {
  const key = coordinatorKeyOf("call", input);
  expect(key).toEqual(input);
  expect(describeCoordinator(key)).toBe(description);
});

test.for<[object, string]>([
  [{}, "either a group or a transactional id"],
  [{ group: "g", transactionalId: "t" }, "either a group or a transactional id"],
  [{ transactionalId: "t", topic: "jobs", partition: 0 }, "either a group or a transactional id"],
  [{ group: "g", topic: "jobs" }, "both a topic and a partition"],
  [{ group: "g", partition: 0 }, "both a topic and a partition"],
])("rejects %o", ([input, expected]) => {
  expect(() => coordinatorKeyOf("call", input)).toThrow(`call: expected ${expected}`);
});
