// The program in the forwarder's container (dist/bin/forwarder.cjs). Its stdin and stdout are a tunnel to the run, for
// which it listens and connects on the project's network. It exits with the run, even if that is killed.
import { type AddressInfo, connect, createServer } from "node:net";
import { networkInterfaces } from "node:os";
import type { Duplex } from "node:stream";
import type { Address } from "../../../base/address.ts";
import { disableFastApiCalls } from "../../../base/fast-api-calls.ts";
import { splice, SPLICED_SOCKET, Tunnel } from "../../../kit/wire/tunnel.ts";

/** The run's request with which a channel opens. If the request fails, the channel is reset. */
export type ForwarderRequest =
  /** Responds with the container's IP address. */
  | { readonly kind: "address" }
  /** Responds with the port. From then on, each connection to that port opens a channel to the run. */
  | { readonly kind: "listen"; readonly port: number }
  /** Responds with nothing, if a server accepts connections. */
  | { readonly kind: "probe"; readonly address: Address }
  /** Makes the channel a connection to a server. */
  | { readonly kind: "connect"; readonly address: Address };

/** A connection that the forwarder has accepted. */
export interface Accepted {
  readonly port: number;
  readonly clientHost: string;
}

disableFastApiCalls();
const tunnel = new Tunnel<Accepted, ForwarderRequest>({
  input: process.stdin.on("close", () => process.exit()),
  output: process.stdout,
  side: 1,
  onChannel: serve,
});

function serve(channel: Duplex, request: ForwarderRequest): void {
  const respond = (text = ""): void => void channel.end(text).resume();
  const fail = (): void => void channel.destroy();
  switch (request.kind) {
    case "address": {
      const all = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
      respond(all.find(({ family, internal }) => family === "IPv4" && !internal)?.address);
      break;
    }
    case "listen": {
      // A server that listens on a TCP port has an AddressInfo.
      const port = (): number => (server.address() as AddressInfo).port;
      const server = createServer(SPLICED_SOCKET, (client) =>
        splice(client, tunnel.open({ port: port(), clientHost: client.remoteAddress ?? "" })),
      );
      server.on("error", fail).listen(request.port, "0.0.0.0", () => respond(String(port())));
      break;
    }
    case "probe": {
      const socket = connect(request.address, () => socket.destroy());
      socket.on("error", fail).on("connect", respond);
      break;
    }
    case "connect":
      splice(channel, connect({ ...request.address, ...SPLICED_SOCKET, family: 4 }));
  }
}
