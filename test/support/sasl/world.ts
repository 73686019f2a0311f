import { createLocalJWKSet } from "jose";
import type { Connection, Net, OnSent } from "../../../src/base/net.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { handlerFor } from "../../../src/server/api/api-handler.ts";
import { PUBLIC } from "../../../src/server/api/authorization.ts";
import { Dispatcher } from "../../../src/server/api/dispatch.ts";
import { UNRESTRICTED } from "../../../src/server/security/acl/access.ts";
import { saslHandshakeHandler } from "../../../src/server/api/handlers/17-sasl-handshake.ts";
import { saslAuthenticateHandler } from "../../../src/server/api/handlers/36-sasl-authenticate.ts";
import { SCRAM_MECHANISMS } from "../../../src/server/config/scram.ts";
import { Listeners } from "../../../src/server/network/listeners.ts";
import { oauthBearerMechanism } from "../../../src/server/security/sasl/oauthbearer.ts";
import { plainMechanism } from "../../../src/server/security/sasl/plain.ts";
import { scramKeysOf, scramMechanism } from "../../../src/server/security/sasl/scram.ts";
import { limitsOf } from "../../unit/server/support/connection-limits.ts";
import { MemoryConnection } from "../../unit/server/support/memory-connection.ts";
import { RecordingLogger } from "../../unit/server/support/recording-logger.ts";
import { ManualClock } from "../manual-clock.ts";
import { passwordOf, SALT, saltedPasswordOf, TokenIssuer, USERS } from "./credentials.ts";
import { SaslPeer } from "./peer.ts";

export const ISSUER = new TokenIssuer();
export const MAX_SESSION_MS = 60_000;

const keyFor = createLocalJWKSet({ keys: [ISSUER.jwk] });
const LISTENER = {
  name: "SASL",
  host: "",
  port: 9092,
  advertisedHost: "",
  advertisedPort: 0,
  securityProtocol: "SASL_PLAINTEXT",
} as const;

export type SaslWorld = Awaited<ReturnType<typeof saslWorld>>;

/**
 * A SASL listener with the broker's real connections, dispatcher and mechanisms, on a manual clock
 * and an in-memory network. `served` lists the user of each Metadata or Produce request that got through.
 */
export async function saslWorld({ failureDelayMs = 0, maxConnections = 100 } = {}) {
  const clock = new ManualClock();
  const logger = new RecordingLogger();
  const served: string[] = [];
  const scramUsers = new Set<string>(USERS);
  let accept: (connection: Connection) => void;
  const net: Net = {
    listen: ({ host, port }, onConnection) => {
      accept = onConnection;
      return Promise.resolve({ host, port, close: () => Promise.resolve() });
    },
  };
  const listeners = new Listeners(
    { net, clock, logger },
    {
      listeners: [LISTENER],
      limits: limitsOf({ maxConnections }),
      maxRequestBytes: 100 * 1024 * 1024,
      maxIdleMs: -1,
      maxQueuedRequestBytes: -1,
    },
  );
  const stats = {
    authentication: { successful: 0, failed: 0 },
    reauthentication: { successful: 0, failed: 0 },
    expired: 0,
  };
  const mechanisms = mechanismsOf(clock, scramUsers);
  listeners.sasl = new Map([[LISTENER.name, { mechanisms, failureDelayMs, stats }]]);
  const dispatcher = new Dispatcher(handlersOf(served), {
    clock,
    logger,
    authorizer: () => UNRESTRICTED,
  });
  await listeners.serve((...request) => dispatcher.start(...request));

  /** Opens a connection. `split` cuts what the client writes into the chunks that the broker reads. */
  const connect = (split = (bytes: Buffer) => [bytes]): SaslPeer => {
    const connection = new PeerConnection(split);
    accept(connection);
    return connection.peer;
  };
  return { clock, logger, listeners, stats, served, scramUsers, connect };
}

function mechanismsOf(clock: ManualClock, scramUsers: ReadonlySet<string>) {
  const jwt = {
    audiences: ["kafka"],
    allowsUnverifiedAudience: false,
    issuer: "issuer",
    subjectClaim: "sub",
    clockSkewSeconds: 30,
  };
  return [
    {
      name: "PLAIN",
      start: plainMechanism(new Map(USERS.map((user) => [user, passwordOf(user)]))),
    },
    { name: "OAUTHBEARER", start: oauthBearerMechanism(jwt, { clock, keyFor }) },
    ...SCRAM_MECHANISMS.map((scram) => {
      const credentialOf = (user: string) => {
        if (!scramUsers.has(user)) return undefined;
        const keys = scramKeysOf(scram, saltedPasswordOf(scram.name, passwordOf(user)));
        return { salt: SALT, iterations: 4096, ...keys };
      };
      return {
        name: scram.name,
        start: scramMechanism(scram, { random: new SeededRandom(1), credentialOf }),
      };
    }),
  ].map((mechanism) => ({ maxSessionMs: MAX_SESSION_MS, ...mechanism }));
}

function handlersOf(served: string[]) {
  return [
    saslHandshakeHandler(),
    saslAuthenticateHandler(),
    handlerFor(APIS.apiVersions, PUBLIC, () => ({ errorCode: 0, apiKeys: [] })),
    handlerFor(APIS.metadata, PUBLIC, (_request, { principal }) => {
      served.push(principal.name);
      return { brokers: [], topics: [] };
    }),
    handlerFor(APIS.produce, PUBLIC, (_request, { principal }) => {
      served.push(principal.name);
      return Promise.resolve({ responses: [] });
    }),
  ];
}

/** A connection whose client is a SaslPeer, which closes its side when the broker does. */
class PeerConnection extends MemoryConnection {
  readonly peer: SaslPeer;

  constructor(split: (bytes: Buffer) => Buffer[]) {
    super();
    this.peer = new SaslPeer((bytes) => this.send(...split(bytes)));
  }

  override write(buffers: readonly Uint8Array[], onSent?: OnSent): boolean {
    this.peer.onData(Buffer.concat(buffers));
    return super.write(buffers, onSent);
  }

  override end(): void {
    queueMicrotask(() => this.destroy());
  }

  override destroy(): void {
    super.destroy();
    this.peer.onClose();
  }
}
