import { formatFlushMs } from "../../../../base/flush-config.ts";
import { FAULTS } from "../../../../lab/matrix/cells.ts";
import type { FaultExplanation } from "../../../../lab/matrix/explain.ts";
import type { TopicExplanation } from "../../../../lab/matrix/topic-explanation.ts";
import { Badge } from "../../components/badge.tsx";
import { Card } from "../../components/card.tsx";
import { Loaded } from "../../components/loaded.tsx";
import { Notice } from "../../components/notice.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { Tile, Tiles } from "../../components/tiles.tsx";
import { useChoice } from "../../data/address.ts";
import { useQuery } from "../../data/use-poll.ts";
import { capitalize, UNKNOWN } from "../../text/format.ts";

const ACKS = ["all", 1, 0] as const;
const INTERVAL_MS = 5000;

const SITUATIONS = [
  ["all", "With all replicas in sync"],
  ["only-leader", "After the followers have fallen out of sync"],
] as const;

const COLUMNS: readonly Column<FaultExplanation>[] = [
  { title: "Fault", layout: "prose", cell: ({ fault }) => capitalize(FAULTS[fault]) },
  {
    title: "Result",
    cell: ({ changes }) =>
      changes.length === 0 ? (
        <Badge tone="good">Survives</Badge>
      ) : (
        <Badge tone="error">Can be lost</Badge>
      ),
  },
  {
    title: "Outcome",
    isSecondary: true,
    layout: "prose",
    cell: ({ expected }) => capitalize(expected),
  },
  {
    title: "Fix",
    isSecondary: true,
    layout: "prose",
    cell: ({ changes }) => <code>{changes.join(", ") || UNKNOWN}</code>,
  },
];

/** The result of `holdfast explain`: what an acknowledged record survives. */
export function DurabilityTab({ topic }: { topic: string }) {
  const [acks, setAcks] = useChoice("acks", ACKS);
  const explanation = useQuery("explain", { topic, acks }, INTERVAL_MS);
  return (
    <>
      <div class="row">
        <span class="muted">Producer:</span>
        {ACKS.map((each) => (
          <button key={each} aria-pressed={each === acks} onClick={() => setAcks(each)}>
            acks={each}
          </button>
        ))}
      </div>
      <Loaded from={explanation}>{(data) => <Explanation {...data} />}</Loaded>
    </>
  );
}

function Explanation({
  broker,
  failureHandling,
  config,
  faults,
  changes,
  notes,
}: TopicExplanation) {
  const isSafe = changes.length === 0;
  return (
    <>
      <Notice
        tone={isSafe ? "good" : "error"}
        title={
          isSafe
            ? "An acknowledged record survives every fault below"
            : "An acknowledged record can be lost"
        }
      >
        {!isSafe && (
          <p>
            To survive every fault below, use <code>{changes.join(", ")}</code>.
          </p>
        )}
        {notes.map((note) => (
          <p key={note}>{note}</p>
        ))}
      </Notice>
      <Tiles>
        <Tile label={broker === "kafka" ? "Broker" : "Failure handling"}>
          {failureHandling === "kafka" ? "Apache Kafka" : "Holdfast"}
        </Tile>
        <Tile label="Replication factor">{config.replicationFactor}</Tile>
        <Tile label="min.insync.replicas">{config.minInsyncReplicas}</Tile>
        <Tile label="flush.messages">{config.flushMessages ?? "Not set"}</Tile>
        <Tile label="flush.ms">{formatFlushMs(config) ?? "Not set"}</Tile>
        <Tile label="Unclean election">{config.isUncleanElectionEnabled ? "On" : "Off"}</Tile>
      </Tiles>
      {SITUATIONS.map(([inSync, title]) => (
        <Card key={inSync} title={title}>
          <Table
            label={title}
            rows={faults.filter((each) => each.inSync === inSync)}
            columns={COLUMNS}
            keyOf={({ fault }) => fault}
            empty="The topic has no followers."
          />
        </Card>
      ))}
    </>
  );
}
