import { type ChannelOptions, experimental, Metadata, status } from "@grpc/grpc-js";
import { lookUpHost } from "../base/host-lookup.ts";

/** The scheme of a gRPC target whose host name `lookUpHost` resolves. */
export const LOOKUP_SCHEME = "holdfast-lookup";

/** The channel option with a function that is called when the host name has been resolved. */
export const ON_RESOLVED = "holdfast.on_resolved";

/**
 * Resolves the host name of one channel. A channel serves one connection attempt, and the resolver of
 * grpc-js discards its lookup with the channel, so no attempt would ever see the result of a slow one.
 */
class LookupResolver implements experimental.Resolver {
  readonly #path: string;
  readonly #listener: experimental.ResolverListener;
  readonly #onResolved: () => void;
  #state: "idle" | "started" | "destroyed" = "idle";

  constructor(
    { path }: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    this.#path = path;
    this.#listener = listener;
    this.#onResolved = options[ON_RESOLVED] as () => void; // GrpcRpc sets it on each channel.
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    if (this.#state === "started") return;
    this.#state = "started";
    const { host = this.#path, port = 0 } = experimental.splitHostPort(this.#path) ?? {};
    lookUpHost(host, { all: true }, (error, found) => {
      if (this.#state === "destroyed") return;
      if (error !== null || typeof found === "string") {
        const details = `Name resolution failed for ${host} (${error?.code})`;
        const failure = { code: status.UNAVAILABLE, details, metadata: new Metadata() };
        this.#listener({ ok: false, error: failure }, {}, null, "");
        return;
      }
      this.#onResolved();
      const endpoints = found.map(({ address }) => ({ addresses: [{ host: address, port }] }));
      this.#listener({ ok: true, value: endpoints }, {}, null, "");
    });
  }

  destroy(): void {
    this.#state = "destroyed";
  }
}

experimental.registerResolver(LOOKUP_SCHEME, LookupResolver);
