import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";
import {
  type ChannelOptions,
  Client,
  credentials,
  logVerbosity,
  type Metadata,
  setLogVerbosity,
  status,
  type StatusObject,
} from "@grpc/grpc-js";
import type { Clock } from "../base/clock.ts";
import type { Listener } from "../base/net.ts";
import { addressText } from "../base/address.ts";
import {
  ENDED,
  LOOKUP_TIMED_OUT,
  LOST,
  OPEN_TIMEOUT_MS,
  type Rpc,
  type RpcAddress,
  type RpcEnd,
  type RpcService,
  type RpcStream,
  type RpcStreamListener,
  type RpcTls,
  type RpcWindow,
  OPEN_TIMED_OUT,
} from "../base/rpc.ts";
import { closeAbandonedAttempts } from "./grpc-attempt.ts";
import { COMMON_OPTIONS, GrpcCall, helloIn, helloMetadata, passThrough } from "./grpc-call.ts";
import { GrpcListener } from "./grpc-listener.ts";
import { LOOKUP_SCHEME, ON_RESOLVED } from "./grpc-resolver.ts";

export interface GrpcRpcOptions {
  /** Null for plaintext. */
  readonly tls: RpcTls | null;
  /** A listener that receives a larger message ends the stream. */
  readonly maxMessageBytes?: number;
}

/** Larger than a replicated batch that fills the default socket.request.max.bytes, which is 100 MiB. */
const MAX_MESSAGE_BYTES = 128 * 1024 * 1024;

/** Each node needs about three connections. The limit keeps file descriptors free for the logs. */
const MAX_CONNECTIONS = 4_096;

/**
 * The HTTP/2 windows from server to client, the direction in which records travel. With the small
 * one, a slow link does not look dead: the ack of a ping waits behind at most one
 * window, however large the message, and the listener receives window updates in the meantime.
 *
 * The other direction must keep HTTP/2's 64 KiB, which always fits into a socket buffer: Node may stop
 * reading while a write is pending, so two ends that both filled their socket buffers would deadlock.
 */
const WINDOW_BYTES: Record<RpcWindow, number> = { small: 128 * 1024, large: 8 * 1024 * 1024 };

const CLIENT_OPTIONS: ChannelOptions = {
  "grpc.max_receive_message_length": -1,
  // Each stream has its own connection, so that heartbeats never queue behind records.
  "grpc.use_local_subchannel_pool": 1,
  // A channel serves one connection attempt. `PeerLink` decides when to try again.
  "grpc.enable_retries": 0,
  "grpc.service_config_disable_resolution": 1,
  "grpc.enable_http_proxy": 0,
};

const NO_HANDSHAKE: RpcEnd = {
  kind: "rejected",
  message: "the server sent no handshake, so it is not a Holdfast node",
};

/**
 * The `Rpc` port on @grpc/grpc-js. The broker imports this module on demand, so that
 * a single-node cluster never loads gRPC.
 */
export class GrpcRpc implements Rpc {
  readonly #clock: Clock;
  readonly #tls: RpcTls | null;
  readonly #maxMessageBytes: number;

  constructor(dependencies: { readonly clock: Clock }, options: GrpcRpcOptions) {
    this.#clock = dependencies.clock;
    this.#tls = options.tls;
    this.#maxMessageBytes = options.maxMessageBytes ?? MAX_MESSAGE_BYTES;
    // By default grpc-js prints a line for each malformed header, which lets any client flood stderr.
    if (process.env["GRPC_VERBOSITY"] === undefined) setLogVerbosity(logVerbosity.NONE);
  }

  listen(address: RpcAddress, services: ReadonlyMap<string, RpcService>): Promise<Listener> {
    return GrpcListener.open(
      { clock: this.#clock },
      {
        address,
        services,
        tls: this.#tls,
        maxMessageBytes: this.#maxMessageBytes,
        maxConnections: MAX_CONNECTIONS,
      },
    );
  }

  open(
    address: RpcAddress,
    service: string,
    opening: Buffer,
    listener: RpcStreamListener,
    window: RpcWindow = "small",
  ): RpcStream {
    const timeOutAs = (end: RpcEnd) => this.#clock.after(OPEN_TIMEOUT_MS, () => stream.finish(end));
    const client = this.#createClient(address, window, () => {
      openTimer.cancel();
      if (stream.isOpen) openTimer = timeOutAs(OPEN_TIMED_OUT);
    });
    const metadata = helloMetadata(opening);
    const call = client.makeBidiStreamRequest(`/${service}`, passThrough, passThrough, metadata);
    let openTimer = timeOutAs(isIP(address.host) === 0 ? LOOKUP_TIMED_OUT : OPEN_TIMED_OUT);
    const stream = new GrpcCall(call, {
      remote: addressText(address),
      abort: () => call.cancel(),
      onFinished: () => {
        openTimer.cancel();
        call.cancel();
        // grpc-js resolves an IP address in the next event loop tick, even if the channel has closed
        // by then. It would then connect, or keep trying to, with nothing left to stop it.
        this.#clock.afterPoll(() => client.close());
      },
    });
    stream.listen(listener);
    call.on("metadata", (response: Metadata) => {
      openTimer.cancel();
      const hello = helloIn(response);
      if (hello === null) stream.finish(NO_HANDSHAKE);
      else if (stream.isOpen) listener.onOpen?.(hello);
    });
    let end = LOST;
    call.on("status", (result: StatusObject) => (end = endOf(result)));
    // "error" only repeats the status. "end" follows the status, after the last message was delivered.
    call.on("error", () => undefined).on("end", () => stream.finish(end));
    return stream;
  }

  #createClient(address: RpcAddress, window: RpcWindow, onResolved: () => void): Client {
    // The host comes from another node. grpc-js throws on a line break, and `dns.lookup` on a
    // zero byte. With a space instead, the lookup simply fails.
    const host = address.host.replaceAll(/[^!-~]/g, " ") || "localhost";
    // The scheme is explicit because a host may be named like one, such as "unix".
    const scheme = isIP(host) === 0 ? LOOKUP_SCHEME : "dns";
    const target = `${scheme}:///${addressText({ host, port: address.port })}`;
    const options = {
      ...COMMON_OPTIONS,
      ...CLIENT_OPTIONS,
      "grpc-node.flow_control_window": WINDOW_BYTES[window],
      [ON_RESOLVED]: onResolved,
    };
    const tls = this.#tls;
    if (tls === null)
      return new Client(target, closeAbandonedAttempts(credentials.createInsecure()), options);
    const ssl = credentials.createSsl(
      Buffer.from(tls.authorities),
      Buffer.from(tls.privateKey),
      Buffer.from(tls.certificateChain),
      { checkServerIdentity: (_name, certificate) => checkServerIdentity(host, certificate) },
    );
    // grpc-js would send an IP address as the TLS server name, which RFC 6066 forbids and Node has
    // deprecated. Send a placeholder instead; the certificate is checked against `host` either way.
    const serverName = isIP(host) === 0 ? host : "holdfast.invalid";
    const named = { ...options, "grpc.ssl_target_name_override": serverName };
    return new Client(target, closeAbandonedAttempts(ssl), named);
  }
}

function endOf({ code, details }: StatusObject): RpcEnd {
  if (code === status.OK) return ENDED;
  if (code === status.PERMISSION_DENIED || code === status.UNIMPLEMENTED) {
    return { kind: "rejected", message: details };
  }
  // A refused connection shows that the peer's process has exited (rule `fast-failure-detection`).
  // grpc-js reports it only in the text of the status; the tests fail if that wording changes.
  const isRefused = code === status.UNAVAILABLE && details.includes("connect ECONNREFUSED");
  return { kind: isRefused ? "refused" : "lost", message: details };
}
