// The operations with short forms. Request faults and disk faults have files of their own.
import { Input, Select, TextArea } from "../../components/field.tsx";
import { control } from "../../data/client.ts";
import { useCluster } from "../../data/cluster.ts";
import { numberOf, optionalNumberOf, pairsOf, textOf } from "../../text/form.ts";
import { capitalize } from "../../text/format.ts";
import type { FaultForm } from "./fault-form.ts";
import { NodeSelect } from "./node-select.tsx";

export const PARTITION_NETWORK: FaultForm = {
  label: "Partition the network",
  description: "Blocks traffic between groups of nodes. Clients still reach every node.",
  Fields() {
    const [first, ...others] = useCluster().nodes.map(({ id }) => id);
    return (
      <>
        <Input
          label="Groups"
          name="groups"
          initial={`${first} | ${others.join(" ")}`}
          hint="Node ids, with | between the groups"
          isRequired
        />
        <Select
          label="Direction"
          name="direction"
          choices={["both ways", "left to right"]}
          textOf={capitalize}
        />
      </>
    );
  },
  submit(form) {
    const groups = textOf(form, "groups")
      .split("|")
      .map((group) => group.match(/[^\s,]+/g) ?? []);
    const areIds = (group: string[]): boolean =>
      group.length > 0 && group.every((id) => /^\d{1,9}$/.test(id));
    if (groups.length < 2 || !groups.every(areIds))
      throw new Error("form: groups: must be two or more groups of node ids, such as 1 | 2 3");
    return control("partitionNetwork", {
      groups: groups.map((group) => group.map(Number)),
      oneWay: textOf(form, "direction") === "left to right",
    });
  },
};

export const DEGRADE: FaultForm = {
  label: "Degrade a link",
  description: "Delays the traffic from one node to others.",
  Fields: () => (
    <>
      <NodeSelect label="From" name="from" />
      <NodeSelect label="To" name="to" none="All other nodes" />
      <Input label="Latency (ms)" name="latencyMs" type="number" initial={200} isRequired />
    </>
  ),
  submit: (form) =>
    control("degrade", {
      from: numberOf(form, "from"),
      to: optionalNumberOf(form, "to") ?? "all",
      latencyMs: numberOf(form, "latencyMs"),
    }),
};

export const REBALANCE: FaultForm = {
  label: "Rebalance a group",
  description: "Makes the members of a consumer group rejoin it.",
  Fields: () => <Input label="Group" name="group" isRequired />,
  submit: (form) => control("rebalance", { group: textOf(form, "group") }),
};

export const ADVERTISE: FaultForm = {
  label: "Advertise an address",
  description: "Changes the address that a broker advertises to clients, such as that of a proxy.",
  Fields: () => (
    <>
      <NodeSelect label="Node" name="node" />
      <Input label="Address" name="addresses" placeholder="host:port" isRequired />
    </>
  ),
  submit: (form) =>
    control("advertise", { addresses: { [numberOf(form, "node")]: textOf(form, "addresses") } }),
};

export const MOVE_LEADER: FaultForm = {
  label: "Move a leader",
  description: "Moves a partition's leadership to another in-sync replica.",
  Fields: () => (
    <>
      <Input label="Topic" name="topic" isRequired />
      <Input label="Partition" name="partition" type="number" initial={0} isRequired />
      <NodeSelect label="To" name="to" none="Any in-sync replica" />
    </>
  ),
  submit: (form) =>
    control("moveLeader", {
      topic: textOf(form, "topic"),
      partition: numberOf(form, "partition"),
      to: optionalNumberOf(form, "to"),
    }),
};

export const MOVE_COORDINATOR: FaultForm = {
  label: "Move a coordinator",
  description: "Moves the coordinator of a group or of a transactional id to another broker.",
  Fields: () => (
    <>
      <Select
        label="Coordinator of"
        name="kind"
        choices={["group", "transactional id"]}
        textOf={capitalize}
      />
      <Input label="Id" name="id" isRequired />
      <NodeSelect label="To" name="to" none="Any other broker" />
    </>
  ),
  submit(form) {
    const id = textOf(form, "id");
    const key = textOf(form, "kind") === "group" ? { group: id } : { transactionalId: id };
    return control("moveCoordinator", { ...key, to: optionalNumberOf(form, "to") });
  },
};

export const WIPE_DISK: FaultForm = {
  label: "Wipe a disk",
  description: "Deletes all data of a node, as if its disk were replaced.",
  isDestructive: true,
  Fields: () => <NodeSelect label="Node" name="node" />,
  submit: (form) => control("wipeDisk", { nodes: [numberOf(form, "node")] }),
};

export const SKEW_CLOCK: FaultForm = {
  label: "Skew a clock",
  description:
    "Sets the offset of a node's wall clock from the real time. An offset of 0 removes it.",
  Fields: () => (
    <>
      <NodeSelect label="Node" name="node" />
      <Input label="Offset (ms)" name="ms" type="number" initial={60_000} isRequired />
    </>
  ),
  submit: (form) =>
    control("skewClock", { nodes: [numberOf(form, "node")], ms: numberOf(form, "ms") }),
};

export const RECONFIGURE: FaultForm = {
  label: "Restart with configs",
  description: "Restarts nodes with broker configs for all later starts. Restore keeps them.",
  Fields: () => (
    <>
      <NodeSelect label="Node" name="node" none="All nodes" />
      <TextArea label="Configs" name="config" hint="One name=value per line" />
    </>
  ),
  submit: (form) =>
    control("restart", {
      nodes: [optionalNumberOf(form, "node") ?? "all"],
      config: Object.fromEntries(pairsOf(form, "config")),
    }),
};

export const CLOSE: FaultForm = {
  label: "Close the cluster",
  description: "Ends all nodes and this console, and removes a temporary data directory.",
  isDestructive: true,
  Fields: () => null,
  submit: () => control("close", {}),
};
