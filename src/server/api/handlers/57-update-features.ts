import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { UpdateFeaturesRequest } from "../../../protocol/messages/57-update-features.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { UPDATE_FEATURES } from "../../controller/commands.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// UpdateFeatures, versions 0-2 (KIP-584).
//
// - v1: upgrade type and validateOnly (KIP-778)
// - v2: no per-feature results; the update is all or nothing (KIP-1022)

type Update = UpdateFeaturesRequest["featureUpdates"][number];

/**
 * Kafka's UpgradeType ids. Version 0 has only an `allowDowngrade` flag, which maps to these two.
 */
const UPGRADE = 1;
const SAFE_DOWNGRADE = 2;

const LAST_VERSION_WITH_RESULTS = 1;

export function updateFeaturesHandler(dependencies: {
  readonly metadata: Pick<MetadataManager, "execute">;
}): TypedApiHandler<typeof APIS.updateFeatures.request, typeof APIS.updateFeatures.response> {
  return handlerFor(APIS.updateFeatures, ON_CONTROLLER, async (request, context) => {
    const { apiVersion } = context;
    const { featureUpdates, timeoutMs } = request;
    const command = {
      ...request,
      featureUpdates: featureUpdates.map((update) => ({
        ...update,
        upgradeType: upgradeTypeOf(update, apiVersion),
        allowDowngrade: false,
      })),
    };
    const response = await dependencies.metadata.execute(
      UPDATE_FEATURES,
      command,
      timeoutMs,
      context,
    );
    if (response.errorCode === errorCode("CLUSTER_AUTHORIZATION_FAILED")) return response;
    if (response.errorCode !== errorCode("NONE")) {
      const errorMessage =
        "The update failed for all features since the following feature had an error: " +
        String(response.errorMessage);
      return { ...response, errorMessage };
    }
    const done = { errorCode: errorCode("NONE"), errorMessage: null };
    const results =
      apiVersion <= LAST_VERSION_WITH_RESULTS
        ? featureUpdates.map(({ feature }) => ({ feature, ...done }))
        : [];
    return { throttleTimeMs: 0, ...done, results };
  });
}

function upgradeTypeOf(update: Update, apiVersion: number): number {
  if (apiVersion > 0) return update.upgradeType;
  return update.allowDowngrade ? SAFE_DOWNGRADE : UPGRADE;
}
