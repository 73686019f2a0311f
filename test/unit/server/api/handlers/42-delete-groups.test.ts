import { expect, test } from "vitest";
import { errorCode, errorMessage } from "../../../../../src/protocol/errors/kafka-error.ts";
import { deleteGroupsHandler } from "../../../../../src/server/api/handlers/42-delete-groups.ts";
import { GroupWorld } from "../../coordinator/support/group-world.ts";
import { callBytes, versionsOf } from "../../coordinator/support/handler-calls.ts";

test("deletes empty groups in every version, with an error code per group", async () => {
  const world = await GroupWorld.open();
  await world.stableGroup(1, { groupId: "busy" });
  const handler = deleteGroupsHandler({ clock: world.clock, coordinator: world.coordinator });
  expect(versionsOf(handler)).toEqual([0, 1, 2, 3]);
  for (const version of versionsOf(handler)) {
    await world.commit(1);
    const groupsNames = ["group", "busy", "unknown", "group"];
    const response = callBytes(handler, version, { groupsNames });
    await world.clock.runUntilIdle();
    const { results } = await response;
    expect(results.map((result) => [result.groupId, result.errorCode])).toEqual([
      ["group", 0],
      ["busy", errorCode("NON_EMPTY_GROUP")],
      ["unknown", errorCode("GROUP_ID_NOT_FOUND")],
    ]);
    const message = version < 3 ? null : errorMessage("NON_EMPTY_GROUP");
    expect(results.map((result) => result.errorMessage).slice(0, 2)).toEqual([null, message]);
    expect(await world.fetchAll()).toEqual([]);
  }
});
