import { connectTo } from "../../support/connect.ts";
import type { Cluster, ClusterNode } from "../../../src/index.ts";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import type { Encodable, Infer, Message } from "../../../src/protocol/codec/schema.ts";
import { portOf } from "../../support/clusters.ts";
import { until } from "../../support/until.ts";

/** Sends one request to a node on a new connection. */
export async function request<Req extends Message, Res extends Message>(
  node: ClusterNode,
  api: Api<Req, Res>,
  version: number,
  body: Encodable<Req>,
): Promise<Infer<Res>> {
  const client = await connectTo(portOf(node));
  return client.request(api, version, body).finally(() => client.close());
}

/** Waits until the coordinator reports a state, such as "CompleteCommit", for a transactional id. */
export async function untilState(cluster: Cluster, transactionalId: string, state: string) {
  const coordinator = await cluster.coordinatorOf({ transactionalId });
  const describe = async () => {
    const body = { transactionalIds: [transactionalId] };
    return (await request(coordinator, APIS.describeTransactions, 0, body)).transactionStates[0];
  };
  await until(
    async () => (await describe())?.transactionState === state,
    `the state of ${transactionalId} is ${state}`,
    async () => JSON.stringify(await describe()),
  );
}
