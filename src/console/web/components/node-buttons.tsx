import type { NodeState } from "../../../kit/control/api/types.ts";
import { control } from "../data/client.ts";
import { ActionButton } from "./action-button.tsx";

interface NodeOperation {
  readonly title: string;
  /** The states of a node in which the operation does something. */
  readonly states: readonly NodeState[];
  readonly isFault?: boolean;
  readonly run: (nodes: readonly number[]) => Promise<unknown>;
}

const ALIVE = ["starting", "running", "paused"] as const;

// A start does not wait until the node serves clients, because the first node of a quorum cannot.
const OPERATIONS = {
  Kill: {
    title: "SIGKILL. Written data survives, fsynced or not.",
    states: ALIVE,
    isFault: true,
    run: (nodes) => control("kill", { nodes }),
  },
  "Power off": {
    title: "A power loss. Data that was not fsynced is lost.",
    states: [...ALIVE, "killed", "crashed"],
    isFault: true,
    run: (nodes) => control("powerOff", { nodes }),
  },
  Pause: {
    title: "SIGSTOP, like a long GC pause",
    states: ["running"],
    run: (nodes) => control("pause", { nodes }),
  },
  Resume: {
    title: "SIGCONT",
    states: ["paused"],
    run: (nodes) => control("resume", { nodes }),
  },
  Stop: {
    title: "A clean shutdown",
    states: ["running"],
    run: (nodes) => control("stop", { nodes }),
  },
  Start: {
    title: "Start the process",
    states: ["stopped", "killed", "powered-off", "crashed"],
    run: (nodes) => control("start", { nodes, wait: false }),
  },
  Restart: {
    title: "A clean shutdown, then a start",
    states: ["running"],
    run: (nodes) => control("restart", { nodes, wait: false }),
  },
} satisfies Record<string, NodeOperation>;

interface NodeButtonsProps {
  /** For example "node 2" or "all nodes". */
  readonly subject: string;
  readonly nodes: readonly { readonly id: number; readonly state: NodeState | null }[];
  /** Default: all. */
  readonly only?: readonly (keyof typeof OPERATIONS)[];
}

/** The buttons that end and start processes. Each acts on those of `nodes` to which it applies. */
export function NodeButtons({ subject, nodes, only }: NodeButtonsProps) {
  const operations = Object.entries<NodeOperation>(OPERATIONS).filter(
    ([label]) => only?.some((each) => each === label) ?? true,
  );
  return (
    <>
      {operations.map(([label, { title, states, isFault, run }]) => {
        const ids = idsIn(states, nodes);
        return (
          <ActionButton
            key={label}
            label={label}
            subject={subject}
            title={title}
            class={isFault === true ? "danger" : undefined}
            isEnabled={ids.length > 0}
            run={() => run(ids)}
          />
        );
      })}
    </>
  );
}

/** The buttons that bring back the nodes that are down or paused, if there are any. */
export function StartButtons({ nodes }: Pick<NodeButtonsProps, "nodes">) {
  return (
    <>
      {(["Start", "Resume"] as const).map((verb) => {
        const ids = idsIn(OPERATIONS[verb].states, nodes);
        const label = `${verb} ${ids.length === 1 ? "node" : "nodes"} ${ids.join(", ")}`;
        return (
          ids.length > 0 && (
            <ActionButton key={verb} label={label} run={() => OPERATIONS[verb].run(ids)} />
          )
        );
      })}
    </>
  );
}

function idsIn(states: readonly NodeState[], nodes: NodeButtonsProps["nodes"]): number[] {
  return nodes.filter(({ state }) => state !== null && states.includes(state)).map(({ id }) => id);
}
