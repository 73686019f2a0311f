import type { Clock } from "../../base/clock.ts";
import { APIS } from "../../protocol/apis.ts";
import type { BrokerConfig } from "../config/keys.ts";
import { EMPTY_IMAGE, type MetadataImage } from "../metadata/image.ts";
import type { ConnectionInfo } from "../network/connection.ts";
import { QuotaManager } from "./manager.ts";
import { RequestMeter } from "./request-meter.ts";

/** The longest throttle time that fits the protocol's int32. */
const MAX_THROTTLE_MS = 2 ** 31 - 1;

/** Enforces the client quotas on one broker (KIP-13, KIP-124). */
export class ClientQuotas {
  readonly produce: QuotaManager;
  readonly fetch: QuotaManager;
  readonly request: QuotaManager;
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #exemptClientId: string | undefined;
  readonly #throttledFetchers = new WeakSet<ConnectionInfo>();
  #quotas = EMPTY_IMAGE.clientQuotas;

  /** `exemptClientId` names the supervisor of a test cluster, which default quotas must not slow. */
  constructor(
    clock: Pick<Clock, "nowMs">,
    config: Pick<BrokerConfig, "quota.window.num" | "quota.window.size.seconds">,
    exemptClientId?: string,
  ) {
    this.#clock = clock;
    this.#exemptClientId = exemptClientId;
    const windowMs = 1000 * config["quota.window.size.seconds"];
    // Kafka averages a rate over at least all windows but one, which allows the same burst.
    const burstMs = windowMs * (config["quota.window.num"] - 1);
    const options = { burstMs, maxThrottleMs: MAX_THROTTLE_MS };
    this.produce = new QuotaManager(clock, "producer_byte_rate", options);
    this.fetch = new QuotaManager(clock, "consumer_byte_rate", options);
    // As in Kafka, a GC pause during a request must not cost its client more than one window.
    const maxThrottleMs = Math.min(windowMs, MAX_THROTTLE_MS);
    this.request = new QuotaManager(clock, "request_percentage", { burstMs, maxThrottleMs });
  }

  /** Applies the quotas of a new metadata image. */
  update({ clientQuotas }: Pick<MetadataImage, "clientQuotas">): void {
    if (clientQuotas === this.#quotas) return;
    this.#quotas = clientQuotas;
    for (const manager of [this.produce, this.fetch, this.request]) manager.update(clientQuotas);
  }

  /** Starts to meter a request. Returns undefined if no quota applies to it. */
  meter(
    { apiKey, clientId }: { readonly apiKey: number; readonly clientId: string | null },
    requestBytes: number,
    connection: ConnectionInfo,
  ): RequestMeter | undefined {
    if (this.#quotas.size === 0 || clientId === this.#exemptClientId) return undefined;
    // A client that has not authenticated must not use up the quota of the client id that it claims.
    if (connection.sasl?.isAuthenticated === false) return undefined;
    const bucketOf = (manager: QuotaManager) =>
      manager.bucketOf(connection.principal.name, clientId ?? "");
    const produce = apiKey === APIS.produce.key ? bucketOf(this.produce) : null;
    const fetch = apiKey === APIS.fetch.key ? bucketOf(this.fetch) : null;
    const request = bucketOf(this.request);
    if ((produce ?? fetch ?? request) === null) return undefined;
    const meter = new RequestMeter(
      { clock: this.#clock, connection, throttledFetchers: this.#throttledFetchers },
      { produce, fetch, request },
    );
    meter.recordRequest(requestBytes);
    return meter;
  }
}
