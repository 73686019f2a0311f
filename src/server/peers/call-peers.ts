import type { Clock } from "../../base/clock.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { CallClient } from "./call-client.ts";
import { CallServer } from "./call-server.ts";
import type { CallService } from "./calls.ts";
import type { NodePeers } from "./node-peers.ts";

export interface CallPeersParts {
  readonly nodeId: number;
  /** Null in a single-node cluster. */
  readonly peers: NodePeers | null;
  readonly clock: Clock;
  readonly timers: TimerQueue;
  readonly image: () => MetadataImage;
}

/**
 * Serves `local` to the other brokers, and returns the way to reach any broker. Requests to this
 * broker are plain function calls. After `close`, requests to the others fail.
 */
export function openCallPeers<Peer>(
  parts: CallPeersParts,
  service: CallService<Peer>,
  local: Peer,
): { readonly peerOf: (nodeId: number) => Peer; readonly close: () => void } {
  const { peers, clock, timers, image } = parts;
  peers?.serveCalls(
    service.method,
    new CallServer({ clock, hello: peers.hello, execute: (call) => service.execute(local, call) })
      .service,
  );
  const clients = new Map<number, CallClient>();
  let isClosed = false;
  return {
    peerOf: (nodeId) => {
      if (nodeId === parts.nodeId) return local;
      if (peers === null || isClosed) {
        return service.remote(() => Promise.reject(new KafkaError("NETWORK_EXCEPTION")));
      }
      const { rpc, hello } = peers;
      const addressOf = (id: number) => peers.registeredAddress(image(), id);
      const client =
        clients.get(nodeId) ??
        new CallClient({ service, rpc, clock, timers, hello, addressOf }, nodeId);
      clients.set(nodeId, client);
      return service.remote((...call) => client.call(...call));
    },
    close: () => {
      isClosed = true;
      for (const client of clients.values()) client.close();
    },
  };
}
