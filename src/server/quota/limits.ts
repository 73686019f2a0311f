import type { MetadataImage } from "../metadata/image.ts";

/** A name in a quota entity. Null is the default, and undefined means that the entity has none. */
type Name = string | null | undefined;

/**
 * The quota that applies to a client. All clients with equal `user` and `clientId` share it. A part
 * that the quota's entity lacks is empty, as in the tags of Kafka's quota metrics.
 */
export interface ResolvedQuota {
  readonly user: string;
  readonly clientId: string;
  readonly limit: number;
}

/** The values of one quota key, such as `producer_byte_rate`, indexed by user and client id. */
export class QuotaLimits {
  readonly #byUser = new Map<Name, Map<Name, number>>();

  constructor(quotas: MetadataImage["clientQuotas"], key: string) {
    for (const { entity, values } of quotas.values()) {
      const limit = values.get(key);
      if (limit === undefined) continue;
      const nameOf = (type: string): Name =>
        entity.find(({ entityType }) => entityType === type)?.entityName;
      const byClientId = this.#byUser.get(nameOf("user")) ?? new Map<Name, number>();
      this.#byUser.set(nameOf("user"), byClientId.set(nameOf("client-id"), limit));
    }
  }

  /**
   * Returns the most specific quota of a client, or null if it has none. The user decides before the
   * client id does, and for both a name precedes the default, which precedes no mention (KIP-55).
   */
  resolve(user: string, clientId: string): ResolvedQuota | null {
    for (const userName of [user, null, undefined]) {
      const byClientId = this.#byUser.get(userName);
      if (byClientId === undefined) continue;
      for (const clientName of [clientId, null, undefined]) {
        const limit = byClientId.get(clientName);
        if (limit === undefined) continue;
        return {
          user: userName === undefined ? "" : user,
          clientId: clientName === undefined ? "" : clientId,
          limit,
        };
      }
    }
    return null;
  }
}
