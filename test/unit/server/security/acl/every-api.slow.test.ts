import { expect, test } from "vitest";
import { APIS } from "../../../../../src/protocol/apis.ts";
import {
  allow,
  denialsIn,
  grant,
  revokeAll,
  type Right,
} from "../../../../support/acls/clients.ts";
import { PUBLIC_APIS, servedVersions, USAGES } from "../../../../support/acls/requests.ts";
import { IS_FULL } from "../../../../support/volume.ts";
import { startAclBroker, stateOf } from "./support.ts";

test("every served API is either public or tested here, in every version", async () => {
  const { admin } = await startAclBroker();
  const { apiKeys } = await admin.request(APIS.apiVersions, 0, {});
  const served = Object.values(APIS).filter(({ key }) =>
    apiKeys.some(({ apiKey }) => apiKey === key),
  );
  for (const api of served.filter(({ key }) => !PUBLIC_APIS.some((each) => each.key === key))) {
    const tested = [];
    for (const usage of USAGES)
      if (usage.api === api) tested.push(...(await servedVersions(admin, usage)));
    expect(new Set(tested), api.name).toEqual(
      new Set(await servedVersions(admin, { api, rights: [] })),
    );
  }
});

test.each(USAGES)("$api.name is denied, and has no effect, without $rights", async (usage) => {
  const broker = await startAclBroker();
  const { admin, alice, requests } = broker;
  const served = await servedVersions(admin, usage);
  // The sample is the oldest and the newest version.
  const versions = served.filter((_, at) => IS_FULL || at === 0 || at === served.length - 1);
  const grantOnly = async (rights: readonly Right[]) => {
    await revokeAll(admin);
    await grant(
      admin,
      allow("other", "Write Topic"),
      ...rights.map((right) => allow("alice", right, "orders")),
    );
  };
  const deniedVersions = async (names: string[]) => {
    const denied = [];
    for (const version of versions) {
      const response = await requests.send(alice, usage, version, names);
      if (usage.isEmpty?.(response) ?? denialsIn(response).length > 0) denied.push(version);
    }
    return denied;
  };

  for (const missing of usage.rights) {
    await grantOnly(usage.rights.filter((right) => right !== missing));
    const before = await stateOf(broker);
    expect(await deniedVersions(["orders"]), `without ${missing}`).toEqual(versions);
    expect(await deniedVersions(["orders", "absent"]), `without ${missing}`).toEqual(versions);
    expect(await stateOf(broker)).toEqual(before);
  }

  await grantOnly(usage.rights);
  expect(await deniedVersions(["orders"])).toEqual([]);
});
