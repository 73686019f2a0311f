import type { LinkFault, NodeInfo } from "../../../../kit/control/api/types.ts";
import { ActionButton } from "../../components/action-button.tsx";
import { Badge } from "../../components/badge.tsx";
import { Card } from "../../components/card.tsx";
import { Dialog, DialogButton } from "../../components/dialog.tsx";
import { Loaded } from "../../components/loaded.tsx";
import { NodeButtons } from "../../components/node-buttons.tsx";
import { NodeStateBadge } from "../../components/status.tsx";
import { control } from "../../data/client.ts";
import { useCluster } from "../../data/cluster.ts";
import { usePoll } from "../../data/use-poll.ts";

const LOG_LINES = 500;
const LOG_INTERVAL_MS = 2000;

/** The processes of the cluster, with the buttons that end and start them. */
export function NodesCard({ links }: { links: readonly LinkFault[] }) {
  const info = usePoll("info", (signal) => control("info", {}, signal));
  const all = info.data && (
    <>
      <span class="muted small">All nodes</span>
      <NodeButtons subject="all nodes" nodes={info.data.nodes} />
    </>
  );
  return (
    <Card title="Nodes" aside={all}>
      <Loaded from={info}>
        {({ nodes }) => (
          <ul class="item-list">
            {nodes.map((node) => (
              <NodeItem key={node.id} node={node} links={links} />
            ))}
          </ul>
        )}
      </Loaded>
    </Card>
  );
}

function NodeItem({ node, links }: { node: NodeInfo; links: readonly LinkFault[] }) {
  const { quorum, nodes } = useCluster();
  const blocked = links.filter(
    ({ from, to, isBlocked }) => isBlocked && [from, to].includes(node.id),
  );
  const peers = new Set(blocked.map(({ from, to }) => (from === node.id ? to : from)));
  const cutOff =
    peers.size === nodes.length - 1 ? "Isolated" : `Partitioned from ${[...peers].join(", ")}`;
  const isActiveController = node.id === quorum?.leaderId && node.state === "running";
  return (
    <li class="node">
      <span class="row">
        <strong>Node {node.id}</strong>
        <NodeStateBadge state={node.state} />
        {peers.size > 0 && <Badge tone="warning">{cutOff}</Badge>}
        {isActiveController && <Badge tone="accent">Active controller</Badge>}
      </span>
      <Actions node={node} />
    </li>
  );
}

function Actions({ node }: { node: NodeInfo }) {
  const subject = `node ${node.id}`;
  return (
    <div class="row">
      <NodeButtons subject={subject} nodes={[node]} />
      <ActionButton
        label="Isolate"
        subject={subject}
        title="Block traffic between this node and all others. Clients still reach it."
        run={() => control("isolate", { node: node.id })}
      />
      <DialogButton label="Log" subject={`of ${subject}`}>
        {(close) => <LogDialog node={node.id} onClose={close} />}
      </DialogButton>
    </div>
  );
}

function LogDialog({ node, onClose }: { node: number; onClose: () => void }) {
  const logs = usePoll(
    `logs ${node}`,
    (signal) => control("logs", { node }, signal),
    LOG_INTERVAL_MS,
  );
  return (
    <Dialog title={`Log of node ${node}`} isWide onClose={onClose}>
      <p class="muted">The last {LOG_LINES} lines, newest first.</p>
      <Loaded from={logs}>
        {({ text }) => (
          <pre tabIndex={0}>
            {text.trimEnd().split("\n").slice(-LOG_LINES).reverse().join("\n")}
          </pre>
        )}
      </Loaded>
    </Dialog>
  );
}
