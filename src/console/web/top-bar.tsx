import { Badge } from "./components/badge.tsx";
import { RecoveryButtons } from "./components/recovery.tsx";
import { Tabs } from "./components/tabs.tsx";
import type { Cluster } from "./data/cluster.ts";
import icon from "./icon.svg";
import { formatTime } from "./text/format.ts";
import { linkTo } from "./text/links.ts";

interface TopBarProps {
  /** The first segment of the current link. */
  readonly section: string;
  readonly cluster: Cluster | null;
}

const TABS = {
  Overview: linkTo(""),
  Topics: linkTo("topics"),
  Groups: linkTo("groups"),
  Transactions: linkTo("transactions"),
};

/** The navigation and the state of the connection. */
export function TopBar({ section, cluster }: TopBarProps) {
  const tabs = cluster?.hasControlApi === true ? { ...TABS, Faults: linkTo("faults") } : TABS;
  return (
    <header class="top">
      <div class="top-bar">
        <span class="brand">
          <img src={icon} alt="" width={22} height={22} />
          Holdfast
        </span>
        <Tabs label="Sections" tabs={tabs} current={linkTo(section)} />
        <span class="cluster row">
          <span class="muted small">{cluster?.bootstrapServers[0]}</span>
          {cluster !== null && <Liveness {...cluster} />}
        </span>
      </div>
      {cluster !== null && <OutageBanner {...cluster} />}
    </header>
  );
}

function Liveness({ outage, problemCounts }: Cluster) {
  if (outage !== null)
    return <Badge tone="error">{outage.isQuorumLost ? "No quorum" : "Stale"}</Badge>;
  return problemCounts === null ? (
    <Badge tone="warning">Partly stale</Badge>
  ) : (
    <Badge tone="good">Live</Badge>
  );
}

function OutageBanner({ outage, connection, nodes, hasControlApi, isServerLost }: Cluster) {
  if (outage === null) return null;
  const { problem, sampledAtMs } = connection;
  const [headline, ...sentences] = outage.explanation;
  // The errors of the connections add nothing to what a supervisor knows about a lost quorum.
  const details = [...sentences, outage.isQuorumLost ? null : problem].join(" ");
  const age =
    problem === null && !isServerLost
      ? "Values are the last known."
      : sampledAtMs !== null && `The data is from ${formatTime(sampledAtMs)}.`;
  return (
    <div class="outage row" role="alert">
      <div class="grow">
        <strong>{headline}</strong> {age}
        <p class="small">{details}</p>
      </div>
      {hasControlApi && !isServerLost && <RecoveryButtons nodes={nodes} />}
    </div>
  );
}
