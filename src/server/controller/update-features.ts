import {
  type ControllerResult,
  type ApiError,
  apiError,
  KRAFT_VERSION,
  metadataRecord,
  SUPPORTED_FEATURES,
} from "./core/controller.ts";
import type { FeatureRange, MetadataImage } from "../metadata/image.ts";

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
