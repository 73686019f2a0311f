import type { Address } from "../../../base/address.ts";
import { type Api, APIS } from "../../../protocol/apis.ts";
import type { Struct } from "../../../protocol/requests/layout.ts";
import type { UpstreamBroker } from "./types.ts";

/** A list of brokers in a response, and the field that holds their ids. */
interface BrokerList {
  readonly list: string;
  readonly id: string;
}

/** The responses that have addresses of brokers. A unit test compares the table with the schemas. */
export const BROKER_LISTS: ReadonlyMap<Api, BrokerList> = new Map<Api, BrokerList>([
  [APIS.produce, { list: "nodeEndpoints", id: "nodeId" }],
  [APIS.fetch, { list: "nodeEndpoints", id: "nodeId" }],
  [APIS.metadata, { list: "brokers", id: "nodeId" }],
  [APIS.findCoordinator, { list: "coordinators", id: "nodeId" }],
  [APIS.describeCluster, { list: "brokers", id: "brokerId" }],
  [APIS.shareFetch, { list: "nodeEndpoints", id: "nodeId" }],
  [APIS.shareAcknowledge, { list: "nodeEndpoints", id: "nodeId" }],
]);

/** Lists the brokers whose addresses a response has. */
export function brokersIn(api: Api, response: Struct): UpstreamBroker[] {
  const place = BROKER_LISTS.get(api);
  if (place === undefined) return [];
  // Before version 4, FindCoordinator names its one broker at the top level.
  return [response, ...entriesOf(response, place)].flatMap((each) => brokerOf(each, place) ?? []);
}

/** Copies a response with the address of each broker replaced. */
export function withAddresses(
  api: Api,
  response: Struct,
  addressOf: (nodeId: number) => Address,
): Struct {
  const place = BROKER_LISTS.get(api);
  if (place === undefined) return response;
  const rewrite = (entry: Struct): Struct => {
    const broker = brokerOf(entry, place);
    if (broker === null) return entry;
    const { host, port } = addressOf(broker.nodeId);
    return { ...entry, host, port };
  };
  return { ...rewrite(response), [place.list]: entriesOf(response, place).map(rewrite) };
}

function entriesOf(response: Struct, { list }: BrokerList): readonly Struct[] {
  // The response was decoded with the schema of its API.
  return response[list] as readonly Struct[];
}

/** Returns null for an entry without a broker, such as a FindCoordinator error. */
function brokerOf(entry: Struct, { id }: BrokerList): UpstreamBroker | null {
  const { host, port, [id]: nodeId } = entry;
  if (typeof host !== "string" || host === "" || Number(nodeId) < 0) return null;
  return { nodeId: Number(nodeId), host, port: Number(port) };
}
