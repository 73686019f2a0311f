import { ClusterError } from "../../client/errors.ts";
import { useLink } from "./data/address.ts";
import { ClusterContext } from "./data/cluster.ts";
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

  const cluster = session.data &&
    overview && {
      ...session.data,
      ...overview,
      // While the server does not respond, its last overview says nothing about the present.
      ...(error !== null && { quorum: null, problemCounts: null }),
      isDisconnected: error !== null || overview.connection.problem !== null,
    };
  const [section = ""] = segmentsOf(link);
  // The fault controls need only the server, and are the way to bring the brokers back.
  const isStale = section === "faults" ? error !== null : cluster?.isDisconnected === true;
  return (
    <>
      <TopBar section={section} cluster={cluster} serverError={error} />
      <main class={isStale ? "stale" : undefined}>
        {cluster === null ? (
          <p class="empty">Connecting…</p>
        ) : (
          <ClusterContext.Provider value={cluster}>
            <Router link={link} />
          </ClusterContext.Provider>
        )}
      </main>
    </>
  );
}
