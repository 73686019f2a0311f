import type { ComponentChildren } from "preact";
import { useCluster } from "../data/cluster.ts";
import type { Polled } from "../data/use-poll.ts";
import { ErrorNotice } from "./notice.tsx";

interface LoadedProps<Data> {
  readonly from: Polled<Data>;
  readonly children: (data: Data) => ComponentChildren;
}

/** Renders the last result of a repeated request, below the reason why a later one has failed. */
export function Loaded<Data>({ from: { data, error }, children }: LoadedProps<Data>) {
  const isExplainedByBanner = useCluster().outage !== null && data !== null;
  return (
    <>
      {error !== null && !isExplainedByBanner && <ReadError message={error.message} />}
      {data === null ? error === null && <p class="empty">Loading…</p> : children(data)}
    </>
  );
}

/** Why a value could not be read. If no broker responds, the banner has the reason and the remedy. */
export function ReadError({ message }: { message: string }) {
  if (useCluster().connection.problem === null) return <ErrorNotice message={message} />;
  return <p class="empty">Unknown until a broker responds.</p>;
}
