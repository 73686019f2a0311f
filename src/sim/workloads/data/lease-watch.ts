import type { Rpc, RpcStream } from "../../../base/rpc.ts";
import { CONTROLLER_APIS } from "../../../protocol/apis.ts";
import {
  CONTROL_SERVICE,
  decodeControlResponse,
  decodeControlRequest,
} from "../../../server/peers/control-codec.ts";
import type { ClusterNode, NodeProcess } from "../../cluster/node.ts";

/** When a process has sent the last heartbeat that a controller has answered (R15), as its streams tell. */
export class LeaseWatch {
  readonly #confirmedMs = new WeakMap<NodeProcess, number>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** A controller knows it now. */
  confirm(process: NodeProcess): void {
    this.#confirmedMs.set(process, this.#nowMs());
  }

  /** -Infinity: none was answered. */
  confirmedMs(process: NodeProcess): number {
    return this.#confirmedMs.get(process) ?? -Infinity;
  }

  watch({ process }: ClusterNode, rpc: Rpc): Rpc {
    if (process === null) return rpc;
    return {
      listen: (address, services) => rpc.listen(address, services),
      open: (address, service, opening, listener) => {
        if (service !== CONTROL_SERVICE) return rpc.open(address, service, opening, listener);
        const sentMs = new Map<number, number>();
        const stream = rpc.open(address, service, opening, {
          onOpen: (answer) => listener.onOpen?.(answer),
          onMessage: (message) => {
            this.#onAnswer(process, sentMs, message);
            listener.onMessage(message);
          },
          onDrain: () => listener.onDrain?.(),
          onEnd: (end) => listener.onEnd(end),
        });
        return this.#noting(stream, sentMs);
      },
    };
  }

  #noting(stream: RpcStream, sentMs: Map<number, number>): RpcStream {
    return {
      remote: stream.remote,
      get queuedBytes() {
        return stream.queuedBytes;
      },
      send: (message) => {
        const { apiKey, correlationId } = decodeControlRequest(message);
        if (apiKey === CONTROLLER_APIS.brokerHeartbeat.key) {
          sentMs.set(correlationId, this.#nowMs());
        }
        stream.send(message);
      },
      end: () => stream.end(),
      destroy: () => stream.destroy(),
    };
  }

  #onAnswer(process: NodeProcess, sentMs: Map<number, number>, message: Buffer): void {
    const { correlationId, outcome } = decodeControlResponse(message);
    const heartbeatMs = sentMs.get(correlationId);
    if (heartbeatMs === undefined || outcome.kind !== "success") return;
    this.#confirmedMs.set(process, Math.max(heartbeatMs, this.confirmedMs(process)));
  }
}
