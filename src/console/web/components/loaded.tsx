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
      {error !== null && !isExplainedByBanner && <ErrorNotice message={error.message} />}
      {data === null ? error === null && <p class="empty">Loading…</p> : children(data)}
    </>
  );
}
