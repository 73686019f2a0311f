import { expect, test } from "vitest";
import { ZERO_UUID } from "../../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import {
  LOOKUP_TIMED_OUT,
  type Rpc,
  type RpcEnd,
  type RpcStream,
} from "../../../../src/base/rpc.ts";
import { MAX_LOOKUP_ATTEMPTS, Reachability } from "../../../../src/server/peers/reachability.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

const BROKER = {
  clusterId: "cluster",
  nodeId: 2,
  directoryId: ZERO_UUID,
  brokerEpoch: 1,
  address: { host: "node-2", port: 9093 },
};
const REPLY: RpcEnd = { kind: "rejected", message: "" };

test.for([
  [1, "reachable"],
  [MAX_LOOKUP_ATTEMPTS, "inconclusive"],
] as const)("a broker whose name lookup outlasts %i attempts is %s", async ([count, result]) => {
  let attemptCount = 0;
  const open: Rpc["open"] = (_address, _service, _opening, listener) => {
    attemptCount += 1;
    queueMicrotask(() => listener.onEnd(attemptCount > count ? REPLY : LOOKUP_TIMED_OUT));
    return {} as RpcStream; // Only close() uses the stream.
  };
  const reachability = new Reachability({
    rpc: { open },
    clock: new ManualClock(),
    logger: SILENT_LOGGER,
    hello: () => ({ ...BROKER, nodeId: 1 }),
    addressOf: (_brokerId, address) => address,
  });
  await reachability.test(BROKER, []);
  expect(reachability.resultOf(BROKER.nodeId)).toBe(result);
});
