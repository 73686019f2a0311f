import { describe, expect, test } from "vitest";
import {
  bootstrapCluster,
  registerBroker,
} from "../../../../src/server/controller/broker-registration.ts";
import { UPDATE_FEATURES } from "../../../../src/server/controller/commands.ts";
import { SUPPORTED_FEATURES } from "../../../../src/server/controller/core/controller.ts";
import {
  type FeatureUpdate,
  finalizedLevels,
  updateFeatures,
  type UpgradeType,
} from "../../../../src/server/controller/update-features.ts";
import { EMPTY_IMAGE, type MetadataImage } from "../../../../src/server/metadata/image.ts";
import { apply, clusterOf, registration, runOperations, uuid } from "./cluster-image.ts";
import { CONTEXT } from "./fake-controller.ts";

const ELR = "eligible.leader.replicas.version";
const IMAGE = clusterOf(1);

const to = (
  feature: string,
  maxVersionLevel: number,
  upgradeType: UpgradeType = "upgrade",
): FeatureUpdate => ({ feature, maxVersionLevel, upgradeType });

function run(...updates: FeatureUpdate[]) {
  const { records, response } = updateFeatures(IMAGE, { nodeId: 1, updates, validateOnly: false });
  return { error: response, levels: finalizedLevels(apply(IMAGE, records)) };
}

test("a new cluster finalizes metadata.version, ELR, transaction.version, group.version, share.version and kraft.version", () => {
  expect(finalizedLevels(IMAGE)).toEqual(
    new Map([
      ["metadata.version", 30],
      [ELR, 1],
      ["transaction.version", 2],
      ["group.version", 1],
      ["share.version", 2],
      ["kraft.version", 1],
    ]),
  );
});

describe("UpdateFeatures", () => {
  test("downgrades a feature and upgrades it again", () => {
    const off = run(to(ELR, 0, "safe downgrade"));
    expect(off.error).toBeNull();
    expect(off.levels.has(ELR)).toBe(false);
    const lowered = apply(
      IMAGE,
      updateFeatures(IMAGE, {
        nodeId: 1,
        updates: [to(ELR, 0, "unsafe downgrade")],
        validateOnly: false,
      }).records,
    );
    const { records } = updateFeatures(lowered, {
      nodeId: 1,
      updates: [to(ELR, 1)],
      validateOnly: false,
    });
    expect(finalizedLevels(apply(lowered, records)).get(ELR)).toBe(1);
  });

  test("enables transaction.version in an existing cluster only once every node supports it", () => {
    const feature = "transaction.version";
    const older = SUPPORTED_FEATURES.filter(({ name }) => name !== feature);
    const register = (features: typeof older) => (image: MetadataImage) =>
      registerBroker(image, registration(2, { features }), image.offset + 1);
    const upgrade = (image: MetadataImage) =>
      updateFeatures(image, { nodeId: 1, updates: [to(feature, 2)], validateOnly: false });
    const classic = runOperations(EMPTY_IMAGE, (image) => bootstrapCluster(image, 0));
    // A newer controller takes over while broker 2 is still old.
    const mixed = runOperations(classic, register(older), bootstrapCluster);
    expect(mixed.features.has(feature)).toBe(false);
    expect(upgrade(mixed).response?.message).toContain("Broker 2 does not support this feature");
    const upgraded = runOperations(mixed, register([...SUPPORTED_FEATURES]), upgrade);
    expect(upgraded.features.get(feature)).toBe(2);
  });

  test("ignores the registration of a controller that has left the quorum", () => {
    const older = { controllerId: 9, incarnationId: uuid(), endPoints: [], features: [] };
    const image = { ...IMAGE, controllers: new Map([[9, older]]) };
    const featureUpdates = [
      { feature: ELR, maxVersionLevel: 1, allowDowngrade: false, upgradeType: 1 },
    ];
    const request = { timeoutMs: 0, validateOnly: false, featureUpdates };
    const errorWithVoter = (nodeId: number) => {
      const voters = [{ nodeId, directoryId: uuid(), endpoints: [] }];
      const context = { ...CONTEXT, quorum: () => ({ ...CONTEXT.quorum(), voters }) };
      return UPDATE_FEATURES.decide(request, context)(image, 0).response.errorMessage;
    };
    expect(errorWithVoter(9)).toContain("Controller 9 does not support this feature");
    expect(errorWithVoter(1)).toBeNull();
  });

  test("writes nothing for an unchanged level or with validateOnly", () => {
    expect(
      updateFeatures(IMAGE, {
        nodeId: 1,
        updates: [to(ELR, 1), to("metadata.version", 30)],
        validateOnly: false,
      }),
    ).toEqual({ records: [], response: null });
    expect(
      updateFeatures(IMAGE, {
        nodeId: 1,
        updates: [to(ELR, 0, "safe downgrade")],
        validateOnly: true,
      }),
    ).toEqual({ records: [], response: null });
  });

  test("applies all updates or none", () => {
    const { error, levels } = run(to(ELR, 0, "safe downgrade"), to("metadata.version", 31));
    expect(error?.name).toBe("INVALID_UPDATE_VERSION");
    expect(levels.get(ELR)).toBe(1);
  });

  test.each<[FeatureUpdate, string]>([
    [
      to(ELR, 0),
      "Can't downgrade the version of this feature without setting the upgrade type to either safe " +
        "or unsafe downgrade.",
    ],
    [to(ELR, -1), "A feature version cannot be less than 0."],
    [to(ELR, 2), "Local controller 1 only supports versions 0-1"],
    [to("metadata.version", 29, "safe downgrade"), "Local controller 1 only supports versions 30"],
    [to("streams.version", 1), "Local controller 1 does not support this feature."],
    [to("kraft.version", 0, "unsafe downgrade"), "Can't downgrade the version of this feature."],
    [to(ELR, 1, "unknown"), "The controller does not support the given upgrade type."],
  ])("rejects %j with Kafka's message", (update, reason) => {
    const { error } = run(update);
    expect(error).toEqual({
      name: "INVALID_UPDATE_VERSION",
      message: `Invalid update version ${update.maxVersionLevel} for feature ${update.feature}. ${reason}`,
    });
  });

  test("rejects a downgrade to a higher level", () => {
    const off = apply(
      IMAGE,
      updateFeatures(IMAGE, {
        nodeId: 1,
        updates: [to(ELR, 0, "safe downgrade")],
        validateOnly: false,
      }).records,
    );
    const { response } = updateFeatures(off, {
      nodeId: 1,
      updates: [to(ELR, 1, "safe downgrade")],
      validateOnly: false,
    });
    expect(response?.message).toContain("Can't downgrade to a newer version.");
  });
});
