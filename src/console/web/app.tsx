import { ClusterError } from "../../client/errors.ts";
import { useLink } from "./data/address.ts";
import { ClusterContext, clusterOf } from "./data/cluster.ts";
import { useQuery } from "./data/use-poll.ts";
import { TokenPage } from "./pages/token.tsx";
import { Router } from "./router.tsx";
import { segmentsOf } from "./text/links.ts";
import { TopBar } from "./top-bar.tsx";

/** The session changes only if another server takes over the address. */
const SESSION_INTERVAL_MS = 10_000;

export function App() {
  const link = useLink();
  const session = useQuery("session", {}, SESSION_INTERVAL_MS);
  const { data: overview, error } = useQuery("overview", {});
  if (error instanceof ClusterError && error.code === "FORBIDDEN") {
    return <TokenPage reason={error.message} />;
  }

  const cluster = session.data && overview && clusterOf(session.data, overview, error);
  const [section = ""] = segmentsOf(link);
  // The fault controls need only the server, and are the way to bring the brokers back.
  const isStale = section === "faults" ? error !== null : Boolean(cluster?.outage);
  return (
    <>
      <TopBar section={section} cluster={cluster} />
      <main class={isStale ? "stale" : undefined}>
        {cluster === null ? (
          <p class="empty">{error?.message ?? "Connecting…"}</p>
        ) : (
          <ClusterContext.Provider value={cluster}>
            <Router link={link} />
          </ClusterContext.Provider>
        )}
      </main>
    </>
  );
}
