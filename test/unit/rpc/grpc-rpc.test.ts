import { GrpcRpc } from "../../../src/rpc/grpc-rpc.ts";
import { CONTRACT_MAX_MESSAGE_BYTES, describeRpcContract } from "../base/rpc-contract.ts";
import { proxies } from "./proxies.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { spinUntil } from "../../support/until.ts";

describeRpcContract("GrpcRpc", () => {
  // The clock never advances, so that a stall of the machine cannot time a handshake out.
  const rpc = new GrpcRpc(
    { clock: new ManualClock() },
    { tls: null, maxMessageBytes: CONTRACT_MAX_MESSAGE_BYTES },
  );
  return Promise.resolve({
    listening: rpc,
    opening: rpc,
    host: "127.0.0.1",
    until: spinUntil,
    ...proxies(),
  });
});
