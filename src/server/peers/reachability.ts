import type { Clock } from "../../base/clock.ts";
import type { RpcEnd, RpcStream, RpcStreamListener } from "../../base/rpc.ts";

/** How long a successful probe counts, from its start. */
const REACHABLE_FOR_MS = 3_000;
/** How long a failed probe counts. It is short, so that a transient failure costs no lease. */
const UNREACHABLE_FOR_MS = 500;

/**
 * Whether the controller can connect to one broker (rule `two-way-reachability`). Each probe is a
 * new connection, because a firewall may spare established ones.
 */
export class Reachability {
  /** The result of the last probe. */
  state: "unknown" | "reachable" | "unreachable" = "unknown";
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #open: (listener: RpcStreamListener) => RpcStream;
  #stream: RpcStream | null = null;
  #probed = Promise.resolve();
  #expiresAtMs = -Infinity;

  /** `open` opens a stream that the broker rejects if it is reached. */
  constructor(clock: Pick<Clock, "nowMs">, open: (listener: RpcStreamListener) => RpcStream) {
    this.#clock = clock;
    this.#open = open;
  }

  /** Starts a probe if the last result has expired. Resolves when `state` is up to date. */
  refresh(): Promise<void> {
    const startMs = this.#clock.nowMs();
    if (this.#stream !== null || startMs < this.#expiresAtMs) return this.#probed;
    this.#probed = new Promise((resolve) => {
      const onEnd = ({ kind }: RpcEnd): void => {
        const hasReplied = kind === "rejected";
        this.#stream = null;
        this.state = hasReplied ? "reachable" : "unreachable";
        this.#expiresAtMs = startMs + (hasReplied ? REACHABLE_FOR_MS : UNREACHABLE_FOR_MS);
        resolve();
      };
      this.#stream = this.#open({ onMessage: () => undefined, onEnd });
    });
    return this.#probed;
  }

  /** Aborts the probe in flight, whose `refresh` then never resolves. */
  close(): void {
    this.#stream?.destroy();
  }
}
