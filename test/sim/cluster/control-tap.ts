import type { Rpc } from "../../../src/base/rpc.ts";
import type { ControllerRequest, ControllerResponse } from "../../../src/server/controller/apis.ts";
import {
  CONTROL_SERVICE,
  decodeControlRequest,
  decodeControlResponse,
} from "../../../src/server/peers/control-codec.ts";

/** Sees a request as it is sent. Returns a callback for its successful response, or null to ignore it. */
export type ControlObserver = (
  request: ControllerRequest,
) => ((response: ControllerResponse) => void) | null;

/** Wraps a process's RPC port to observe the requests that it sends to the active controller. */
export function tapControlRequests(rpc: Rpc, observe: ControlObserver): Rpc {
  return {
    listen: (address, services) => rpc.listen(address, services),
    open: (address, service, opening, listener) => {
      if (service !== CONTROL_SERVICE) return rpc.open(address, service, opening, listener);
      const callbacks = new Map<number, ReturnType<ControlObserver>>();
      const stream = rpc.open(address, service, opening, {
        onOpen: (response) => listener.onOpen?.(response),
        onMessage: (message) => {
          const { correlationId, outcome } = decodeControlResponse(message);
          if (outcome.kind === "success") callbacks.get(correlationId)?.(outcome.response);
          callbacks.delete(correlationId);
          listener.onMessage(message);
        },
        onDrain: () => listener.onDrain?.(),
        onEnd: (end) => listener.onEnd(end),
      });
      return {
        remote: stream.remote,
        get queuedBytes() {
          return stream.queuedBytes;
        },
        send: (message) => {
          const request = decodeControlRequest(message);
          callbacks.set(request.correlationId, observe(request));
          stream.send(message);
        },
        end: () => stream.end(),
        destroy: () => stream.destroy(),
      };
    },
  };
}
