import { APIS } from "../../../../../src/protocol/apis.ts";
import type { Struct } from "../../../../../src/protocol/requests/layout.ts";
import { createBroker } from "../../../../../src/server/broker.ts";
import { resolveConfig } from "../../../../../src/server/config/config.ts";
import { InlineOffload } from "../../../../../src/server/process/offload.ts";
import { SimClient } from "../../../../../src/sim/clients/client.ts";
import { SimNet } from "../../../../../src/sim/runtime/net.ts";
import { aclConfig, type Client, logIn } from "../../../../support/acls/clients.ts";
import { Requests } from "../../../../support/acls/requests.ts";
import { LOG_DIRECTORY, SimWorld } from "../../../../support/sim-world.ts";
import { RecordingLogger } from "../../support/recording-logger.ts";

const ADMIN_PORT = 9092;
const USER_PORT = 9093;

export type AclBroker = Awaited<ReturnType<typeof startAclBroker>>;

/**
 * Starts a simulated broker with the resources "orders" and "secret" of every type. `admin` is a super
 * user, and `alice` has no rights yet.
 */
export async function startAclBroker(overrides: Record<string, string> = {}) {
  const world = new SimWorld(1);
  const net = new SimNet(world);
  const logger = new RecordingLogger();
  const values = {
    "node.id": "1",
    listeners: `PLAINTEXT://localhost:${ADMIN_PORT},SASL_PLAINTEXT://localhost:${USER_PORT}`,
    "log.dirs": LOG_DIRECTORY,
    // Writing the reserve of 16 MiB to the simulated disk would take most of each test's time.
    "holdfast.log.dir.reserve.bytes": "0",
    ...aclConfig(["alice"]),
    ...overrides,
  };
  const { config } = resolveConfig(
    Object.entries(values).map(([key, value]) => ({ key, value, where: "test" })),
  );
  const openRpc = () => Promise.reject(new Error("A single node has no peers"));
  const ports = { logger, openRpc, net: net.host(), offload: new InlineOffload() };
  const broker = await createBroker({ ...world.startProcess(), ...ports }, config);
  await world.run(broker.start());
  /** A request advances virtual time until its response arrives, unless it is sent through `raw`. */
  const connect = async (port: number): Promise<Client & { raw: Client }> => {
    const raw = await world.run(SimClient.connect(net, port, "test"));
    return { raw, request: (api, version, body) => world.run(raw.request(api, version, body)) };
  };
  const admin = await connect(ADMIN_PORT);
  const requests = new Requests();
  await requests.createResources(admin, ["orders", "secret"], async (isDone) => {
    while (!(await isDone()));
  });
  return {
    admin,
    requests,
    logger,
    alice: await logIn(await connect(USER_PORT), "alice"),
    image: () => broker.metadata!.image,
    run: world.run,
    sleep: (ms: number) =>
      world.run(new Promise<void>((resolve) => world.clock.schedule("timer", ms, resolve))),
    /** Sends a request in the API's newest version. */
    send: (client: Client, api: keyof typeof APIS, names: string[], fields: Struct = {}) =>
      requests.send(client, { api: APIS[api], values: fields }, APIS[api].maxVersion, names),
  };
}

/** Returns all durable state: the metadata, and both ends of every log, the coordinators' included. */
export async function stateOf({ admin, image, send }: AclBroker) {
  const topics = [...image().topicsByName.keys()];
  return {
    image: { ...image(), offset: 0 },
    starts: await send(admin, "listOffsets", topics, { timestamp: -2n }),
    ends: await send(admin, "listOffsets", topics, { timestamp: -1n }),
  };
}
