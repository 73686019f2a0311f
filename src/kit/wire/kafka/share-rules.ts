import type { SendRequest } from "../../../client/send-request.ts";
import type { ShareRules } from "../../../intercept/call.ts";
import { APIS } from "../../../protocol/apis.ts";
import { GROUP_RESOURCE } from "../../../protocol/requests/targets.ts";

const KEYS = [
  "share.record.lock.duration.ms",
  "share.delivery.count.limit",
  "share.auto.offset.reset",
  "errors.deadletterqueue.topic.name",
];

/** Reads the configs of a share group. Resolves with undefined if the broker withholds one that every group has. */
export async function describeShareRules(
  send: SendRequest,
  resourceName: string,
): Promise<ShareRules | undefined> {
  const resources = [{ resourceType: GROUP_RESOURCE, resourceName, configurationKeys: KEYS }];
  const { configs = [] } = (await send(APIS.describeConfigs, 4, { resources })).results[0] ?? {};
  const [lockMs, limit, autoOffsetReset, topic] = KEYS.map(
    (key) => configs.find(({ name }) => name === key)?.value,
  );
  if (!lockMs || !limit || !autoOffsetReset) return undefined;
  return {
    lockDurationMs: Number(lockMs),
    deliveryCountLimit: Number(limit),
    autoOffsetReset,
    deadLetterTopic: topic || null,
  };
}
