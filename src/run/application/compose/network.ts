import * as z from "zod";
import { must } from "../../../base/assert.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { checkPortIsFree } from "../../../kit/targets/nodes/ports.ts";
import { docker } from "./docker.ts";

const description = z.tuple([
  z.object({
    IPAM: z.object({
      Config: z.array(z.object({ Subnet: z.string(), Gateway: z.string().optional() })),
    }),
    Containers: z.record(z.string(), z.object({ IPv4Address: z.string() })),
  }),
]);

/** The network that joins all containers to the forwarder. The run itself sends no packet to it. */
export class KafkaNetwork {
  readonly name: string;
  /** The ids of the containers by IP address. */
  #containers: Promise<ReadonlyMap<string, string>> | null = null;

  private constructor(name: string) {
    this.name = name;
  }

  static async create(project: string): Promise<KafkaNetwork> {
    const name = `${project}_holdfast`;
    // As an internal network, it changes no container's default route.
    const label = `com.docker.compose.project=${project}`;
    await docker(["network", "create", "--internal", "--label", label, name]).catch(
      (cause: unknown) => {
        const message = `Cannot create a Docker network (${messageOf(cause)}). Remove unused ones with "docker network prune".`;
        throw new ClusterError("START_FAILED", message, { cause });
      },
    );
    return new KafkaNetwork(name);
  }

  /** Resolves with the id of the container that has an IP address, or with null. Never rejects. */
  async containerAt(address: string): Promise<string | null> {
    const known = (await this.#containers)?.get(address);
    if (known !== undefined) return known;
    this.#containers = this.addresses().then(
      (addresses) => new Map([...addresses].map(([id, each]) => [each, id])),
      () => new Map(),
    );
    return (await this.#containers).get(address) ?? null;
  }

  /** Resolves with the IP addresses of the running containers, by id. */
  async addresses(): Promise<Map<string, string>> {
    const containers = Object.entries((await describe(this.name)).Containers);
    return new Map(containers.map(([id, each]) => [id, each.IPv4Address.replace(/\/.*/, "")]));
  }

  /** Call it when a container starts or exits: the engine gives a free address to the next container. */
  forgetAddresses(): void {
    this.#containers = null;
  }
}

/**
 * Resolves with the address of this machine for which `host-gateway` stands by default. It is null on Docker Desktop,
 * where that name leads to the loopback interface, and if the engine has no default network.
 */
export function defaultGateway(): Promise<string | null> {
  return gatewayOf("bridge")
    .then((gateway) => checkPortIsFree(gateway, 0).then(() => gateway))
    .catch(() => null);
}

async function gatewayOf(network: string): Promise<string> {
  const ranges = (await describe(network)).IPAM.Config;
  const range = must(
    ranges.find(({ Subnet }) => !Subnet.includes(":")),
    "a bridge network has IPv4 addresses",
  );
  // Some engines do not report the gateway, which is then the first address.
  return range.Gateway ?? range.Subnet.replace(/(\d+)\/\d+$/, (_, n) => `${Number(n) + 1}`);
}

async function describe(name: string) {
  return description.parse(JSON.parse(await docker(["network", "inspect", name])))[0];
}
