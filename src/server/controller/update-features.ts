import {
  type ControllerResult,
  type ApiError,
  apiError,
  KRAFT_VERSION,
  metadataRecord,
  SHARE_VERSION,
  SUPPORTED_FEATURES,
} from "./core/controller.ts";
import type { QuorumDescription } from "../../raft/raft-client.ts";
import { type FeatureRange, type MetadataImage, SHARE_VERSION_FEATURE } from "../metadata/image.ts";

/** The direction in which an UpdateFeatures request allows a feature level to change. */
export type UpgradeType = "upgrade" | "safe downgrade" | "unsafe downgrade" | "unknown";

export interface FeatureUpdate {
  readonly feature: string;
  readonly maxVersionLevel: number;
  readonly upgradeType: UpgradeType;
}

export interface UpdateFeaturesCommand {
  /** Node id of the active controller. */
  readonly nodeId: number;
  readonly updates: readonly FeatureUpdate[];
  readonly validateOnly: boolean;
}

/** The feature that versions the Raft protocol. Its level is not stored in the metadata image. */
const KRAFT_FEATURE = "kraft.version";

/** Returns all finalized feature levels, including kraft.version, as reported in ApiVersions. */
export function finalizedLevels({ features }: MetadataImage): ReadonlyMap<string, number> {
  return new Map([...features, [KRAFT_FEATURE, KRAFT_VERSION]]);
}

/**
 * Handles UpdateFeatures with the errors and messages of Kafka's FeatureControlManager. All updates
 * are applied or none. The response is the first error, or null on success.
 */
export function updateFeatures(
  image: MetadataImage,
  { nodeId, updates, validateOnly }: UpdateFeaturesCommand,
): ControllerResult<ApiError | null> {
  const levels = finalizedLevels(image);
  const records: Buffer[] = [];
  for (const update of updates) {
    const { feature, maxVersionLevel } = update;
    const level = levels.get(feature) ?? 0;
    const problem = validateUpdate(image, update, level, nodeId);
    if (problem !== null) {
      const message = `Invalid update version ${maxVersionLevel} for feature ${feature}. ${problem}`;
      return { records: [], response: apiError("INVALID_UPDATE_VERSION", message) };
    }
    if (maxVersionLevel === level) continue;
    records.push(metadataRecord("featureLevel", { name: feature, featureLevel: maxVersionLevel }));
  }
  return { records: validateOnly ? [] : records, response: null };
}

/**
 * Finalizes share.version in a cluster that a release without that feature has created, once all nodes
 * support it. The image must have no level for it. The response is the line to log.
 */
export function adoptShareVersion(
  image: MetadataImage,
  { nodeId, quorum }: { readonly nodeId: number; readonly quorum: QuorumDescription },
): ControllerResult<string> {
  const name = SHARE_VERSION_FEATURE;
  const reason = unsupportedReason(withoutFormerVoters(image, quorum), name, SHARE_VERSION, nodeId);
  if (reason !== null) {
    const response = `Share groups stay disabled until every registered node supports ${name}. ${reason}`;
    return { records: [], response };
  }
  return {
    records: [metadataRecord("featureLevel", { name, featureLevel: SHARE_VERSION })],
    response: `Enabled share groups (${name}=${SHARE_VERSION}), because every node supports them now`,
  };
}

/**
 * Returns the image without the controllers that have left the quorum. Nothing unregisters a
 * controller, and such a one must not block upgrades.
 */
export function withoutFormerVoters(
  image: MetadataImage,
  { voters }: QuorumDescription,
): MetadataImage {
  const isVoter = (id: number): boolean => voters.some(({ nodeId }) => nodeId === id);
  return { ...image, controllers: new Map([...image.controllers].filter(([id]) => isVoter(id))) };
}

function validateUpdate(
  image: MetadataImage,
  { feature, maxVersionLevel, upgradeType }: FeatureUpdate,
  level: number,
  nodeId: number,
): string | null {
  if (upgradeType === "unknown") return "The controller does not support the given upgrade type.";
  if (maxVersionLevel < 0) return "A feature version cannot be less than 0.";
  const unsupported = unsupportedReason(image, feature, maxVersionLevel, nodeId);
  if (unsupported !== null) return unsupported;
  if (maxVersionLevel > level && upgradeType !== "upgrade") {
    return "Can't downgrade to a newer version.";
  }
  if (maxVersionLevel >= level) return null;
  if (upgradeType === "upgrade") {
    return (
      "Can't downgrade the version of this feature without setting the upgrade type to either " +
      "safe or unsafe downgrade."
    );
  }
  return feature === KRAFT_FEATURE ? "Can't downgrade the version of this feature." : null;
}

/**
 * Checks that this controller and all registered nodes support the feature level. Returns the
 * reason if one does not, or else null.
 */
function unsupportedReason(
  image: MetadataImage,
  feature: string,
  version: number,
  nodeId: number,
): string | null {
  const nodes: (readonly [string, readonly FeatureRange[]])[] = [
    [`Local controller ${nodeId}`, SUPPORTED_FEATURES],
    ...[...image.brokers.values()].map(
      ({ brokerId, features }) => [`Broker ${brokerId}`, features] as const,
    ),
    ...[...image.controllers.values()].map(
      ({ controllerId, features }) => [`Controller ${controllerId}`, features] as const,
    ),
  ];
  for (const [nodeName, features] of nodes) {
    const reason = validateRange(nodeName, features, feature, version);
    if (reason !== null) return reason;
  }
  return null;
}

function validateRange(
  nodeName: string,
  features: readonly FeatureRange[],
  feature: string,
  version: number,
): string | null {
  const { minVersion = 0, maxVersion = 0 } = features.find(({ name }) => name === feature) ?? {};
  if (version >= minVersion && version <= maxVersion) return null;
  if (maxVersion === 0) return `${nodeName} does not support this feature.`;
  const versions = minVersion === maxVersion ? `${minVersion}` : `${minVersion}-${maxVersion}`;
  return `${nodeName} only supports versions ${versions}`;
}
