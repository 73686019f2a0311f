import type { LocalNodes } from "../../../src/cluster/local-nodes.ts";
import { fetchLeaders } from "../quorum/views.ts";
import { type BrokerOptions, BrokerProcess } from "../../support/broker-process.ts";
import { until } from "../../support/until.ts";
import { waitForFullIsr } from "./cluster-rounds.ts";

/** The broker or cluster whose group coordinator is killed in each round. */
export interface GroupServers {
  readonly bootstrap: string;
  /** Whether another broker takes over from a killed coordinator. */
  readonly hasOthers: boolean;
  /** Returns the current coordinator, which the next round kills. */
  next(): Promise<{ kill9(): Promise<void> }>;
  /** Restarts the killed broker. */
  restart(): Promise<void>;
  stop(): Promise<void>;
}

export async function oneBroker(options: BrokerOptions): Promise<GroupServers> {
  let broker = await BrokerProcess.start(options);
  const { bootstrap, port } = broker;
  return {
    ...{ bootstrap, hasOthers: false },
    next: () => Promise.resolve(broker),
    restart: async () => {
      broker = await BrokerProcess.start({ ...options, port });
    },
    stop: async () => {
      await broker.stop();
    },
  };
}

/**
 * Starts a three-node cluster. Requires `offsets.topic.num.partitions=1`, so that all groups share
 * one coordinator.
 */
export async function threeBrokers(nodes: LocalNodes): Promise<GroupServers> {
  await nodes.start();
  let target = -1;
  return {
    ...{ bootstrap: nodes.bootstrap, hasOthers: true },
    next: async () => {
      const coordinator = async () =>
        (await fetchLeaders(nodes.portOf(1))).get("__consumer_offsets") ?? -1;
      await until(async () => (await coordinator()) !== -1, "the groups have a coordinator");
      await waitForFullIsr(nodes);
      target = await coordinator();
      return { kill9: () => nodes.kill9([target]) };
    },
    restart: () => nodes.start([target]),
    stop: () => nodes.close(),
  };
}
