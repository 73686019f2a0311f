import { partitionName } from "../../../../audit/report/text/values.ts";
import type { PartitionDetails, Rated } from "../../../api/types.ts";
import { Loaded } from "../../components/loaded.tsx";
import { Notice } from "../../components/notice.tsx";
import { Page } from "../../components/page.tsx";
import { PartitionStatus, PROBLEMS } from "../../components/status.tsx";
import { Tile, Tiles } from "../../components/tiles.tsx";
import { useIsCurrent } from "../../data/cluster.ts";
import { useQuery } from "../../data/use-poll.ts";
import { formatNumber } from "../../text/format.ts";
import { linkTo } from "../../text/links.ts";
import { ProduceButton } from "../topic/produce.tsx";
import { exposureOf } from "./exposure.ts";
import { ReplicaLogs } from "./replica-logs.tsx";

const INTERVAL_MS = 500;

export function PartitionPage({ topic, partition }: { topic: string; partition: number }) {
  const details = useQuery("partition", { topic, partition }, INTERVAL_MS);
  return (
    <Page
      title={partitionName({ topic, partition })}
      parents={[
        ["Topics", linkTo("topics")],
        [topic, linkTo("topics", topic)],
      ]}
      badges={details.data && <PartitionStatus {...details.data} />}
      actions={<ProduceButton topic={topic} partition={partition} />}
    >
      <Loaded from={details}>{(data) => <Partition {...data} />}</Loaded>
    </Page>
  );
}

function Partition(partition: Rated<PartitionDetails>) {
  const { leader, leaderEpoch, isr, minIsr, problems } = partition;
  const isCurrent = useIsCurrent(partition);
  const logs = partition.logs.map((log) =>
    isCurrent ? log : { ...log, role: "unknown" as const },
  );
  // The leader's own offsets are more recent than the sampled ones, and agree with its bar.
  const { logStartOffset, highWatermark } =
    logs.find(({ role }) => role === "leader")?.offsets ?? partition;
  // Without a leader, the replicas that respond may not know of all committed records.
  const exposure = leader === null ? null : exposureOf(logs);
  const [problem] = problems;
  return (
    <>
      <Tiles>
        <Tile label="Leader" isCurrent={isCurrent} tone={leader === null ? "error" : "neutral"}>
          {leader === null ? "None" : `Node ${leader}`}
        </Tile>
        <Tile
          label="ISR"
          isCurrent={isCurrent}
          tone={problem === undefined ? "neutral" : PROBLEMS[problem].tone}
        >
          {isr.toSorted((a, b) => a - b).join(", ") || "Empty"}
        </Tile>
        <Tile label="Min ISR">{formatNumber(minIsr)}</Tile>
        <Tile label="Leader epoch" isCurrent={isCurrent}>
          {formatNumber(leaderEpoch)}
        </Tile>
        <Tile label="Log start" isCurrent={isCurrent && leader !== null}>
          {formatNumber(logStartOffset)}
        </Tile>
        <Tile label="High watermark" isCurrent={isCurrent && leader !== null}>
          {formatNumber(highWatermark)}
        </Tile>
      </Tiles>
      {leader === null && (
        <Notice tone="error" title="The partition has no leader">
          {partition.offlineReason}
        </Notice>
      )}
      {exposure !== null && (
        <Notice tone={exposure.tone} title={exposure.headline}>
          {exposure.details}
        </Notice>
      )}
      <ReplicaLogs logs={logs} />
    </>
  );
}
