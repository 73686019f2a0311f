import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { type ConnectionSecurity, openSocket } from "../../../src/client/socket.ts";
import { readCommandConfig } from "../../../src/kit/targets/security/command-config.ts";
import { GrpcRpc } from "../../../src/rpc/grpc-rpc.ts";
import { TlsManager } from "../../../src/server/security/tls/manager.ts";
import { INTERMEDIATE_CA, NODES } from "../../support/certificate-chain.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { propertiesFile } from "../../support/properties-file.ts";
import { resolve } from "../server/security/tls/fixtures.ts";
import { RecordingLogger } from "../server/support/recording-logger.ts";

type Issuer = keyof typeof NODES;

describe("with only an intermediate CA in the truststore", () => {
  test.for([
    ["intermediate", "intermediate", "open"],
    ["intermediate", "sibling", "lost"],
    ["sibling", "intermediate", "lost"],
  ] as const)("a stream from the %s CA's node to the %s CA's is %s", async ([from, to, result]) => {
    const ignored = { onMessage: () => undefined, onEnd: () => undefined };
    const admission = {
      kind: "admitted",
      response: Buffer.from("hi"),
      onStream: () => ignored,
    } as const;
    const services = new Map([["test.Any/Exchange", () => admission]]);
    const server = await rpcOf(to).listen({ host: "127.0.0.1", port: 0 }, services);
    onTestFinished(() => server.close());
    const outcome = await new Promise((settle) => {
      const stream = rpcOf(from).open(server, "test.Any/Exchange", Buffer.from("me"), {
        ...ignored,
        onOpen: () => settle("open"),
        onEnd: ({ kind }) => settle(kind),
      });
      onTestFinished(() => stream.destroy());
    });
    expect(outcome).toBe(result);
  });

  const commandConfig = {
    "security.protocol": "SSL",
    "ssl.truststore.certificates": INTERMEDIATE_CA,
  };
  test.for<[string, () => ConnectionSecurity]>([
    ["--command-config", () => readCommandConfig(propertiesFile(commandConfig))],
    ["a Buffer", () => ({ tls: { ca: Buffer.from(INTERMEDIATE_CA) } })],
  ])("a client with %s accepts that CA's broker, but not a sibling's", async ([, securityOf]) => {
    await connectTo("intermediate", securityOf());
    await expect(connectTo("sibling", securityOf())).rejects.toThrow("SELF_SIGNED_CERT_IN_CHAIN");
  });
});

function rpcOf(issuer: Issuer): GrpcRpc {
  const { config } = resolve({
    "process.roles": "broker,controller",
    listeners: "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
    "controller.listener.names": "CONTROLLER",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
    "controller.quorum.voters": "1@127.0.0.1:9093,2@127.0.0.1:9193",
    "ssl.client.auth": "required",
    "ssl.keystore.key": NODES[issuer].key,
    "ssl.keystore.certificate.chain": NODES[issuer].cert,
    "ssl.truststore.certificates": INTERMEDIATE_CA,
  });
  const { peer } = TlsManager.open(config, new RecordingLogger());
  return new GrpcRpc({ clock: new ManualClock() }, { tls: peer });
}

async function connectTo(issuer: Issuer, security: ConnectionSecurity): Promise<void> {
  const server = createServer(NODES[issuer], (socket) => socket.on("error", () => undefined));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  (await openSocket(address, { security, timeoutMs: 1, clock: new ManualClock() })).destroy();
}
