// The rolling-upgrade gate for ACL, SCRAM credential and client quota records (decision 0029). A
// build that predates them exits when it replays one, so the first is written only once every node
// can replay it.

import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { metadataRecordKind } from "../../protocol/metadata-records.ts";
import type { QuorumDescription } from "../../raft/raft-client.ts";
import type { FeatureRange, MetadataImage } from "../metadata/image.ts";
import { SECURITY_KINDS } from "../metadata/record-replay.ts";
import { SUPPORTED_FEATURES } from "./controller.ts";

const SECURITY_RECORDS_FEATURE = "holdfast.security.records";

/**
 * The features that a node lists in its registration. The last one is never finalized and is absent
 * from ApiVersions, because Kafka does not know it.
 */
export const REGISTERED_FEATURES: readonly FeatureRange[] = [
  ...SUPPORTED_FEATURES,
  { name: SECURITY_RECORDS_FEATURE, minVersion: 0, maxVersion: 1 },
];

/** Whether an encoded metadata record needs `checkClusterSupport` before it is appended. */
export function isGated(record: Buffer): boolean {
  return SECURITY_KINDS.has(metadataRecordKind(record));
}

/**
 * Throws UNSUPPORTED_VERSION unless every voter and every registered broker, fenced or not, can
 * replay the gated records.
 */
export function checkClusterSupport(
  image: MetadataImage,
  { voters, leaderId }: Pick<QuorumDescription, "voters" | "leaderId">,
): void {
  // A cluster that is being created with SCRAM users has no registrations yet, and no older nodes.
  if (image.features.size === 0) return;
  // An older node cannot run in such a cluster anyway, and must not block the revocation of an ACL.
  if (hasGatedState(image)) return;
  const nodeIds = new Set([...image.brokers.keys(), ...voters.map(({ nodeId }) => nodeId)]);
  const olderIds = [...nodeIds].filter((nodeId) => {
    // Older controller-only nodes do not register at all.
    const registration = image.brokers.get(nodeId) ?? image.controllers.get(nodeId);
    return nodeId !== leaderId && !hasSupport(registration?.features ?? []);
  });
  if (olderIds.length === 0) return;
  throw new KafkaError(
    "UNSUPPORTED_VERSION",
    "ACLs, SCRAM credentials and client quotas cannot be stored until every node supports them. " +
      "Start these nodes with this version of Holdfast, or remove them from the cluster: " +
      `${olderIds.sort((a, b) => a - b).join(", ")}.`,
  );
}

/** Throws UNSUPPORTED_VERSION if a registering broker cannot replay the cluster's metadata. */
export function checkBrokerSupport(image: MetadataImage, features: readonly FeatureRange[]): void {
  if (hasSupport(features) || !hasGatedState(image)) return;
  throw new KafkaError(
    "UNSUPPORTED_VERSION",
    "Unable to register because the cluster has ACLs, SCRAM credentials or client quotas, which " +
      "the broker does not support. Upgrade the broker.",
  );
}

function hasSupport(features: readonly FeatureRange[]): boolean {
  return features.some(({ name }) => name === SECURITY_RECORDS_FEATURE);
}

function hasGatedState({ acls, scramCredentials, clientQuotas }: MetadataImage): boolean {
  return acls.size + scramCredentials.size + clientQuotas.size > 0;
}
