import { printable } from "../../../audit/report/text/printable.ts";
import type { OpenTransaction, Rated } from "../../api/types.ts";
import { Badge } from "../components/badge.tsx";
import { Page } from "../components/page.tsx";
import { StateBadge } from "../components/status.tsx";
import { type Column, ListTable } from "../components/table.tsx";
import { useList } from "../data/use-list.ts";
import { formatDuration, formatPartitions } from "../text/format.ts";

export function TransactionsPage() {
  const list = useList("transactions", {});
  return (
    <Page title="Open transactions">
      <div class="card stack">
        <p class="muted">
          A <code>read_committed</code> consumer cannot read past the first record of an open
          transaction.
        </p>
        <ListTable
          label="Open transactions"
          list={list}
          columns={columnsAt(list.data?.connection.sampledAtMs ?? 0)}
          keyOf={({ transactionalId }) => transactionalId}
          empty="No transaction is open."
        />
      </div>
    </Page>
  );
}

function columnsAt(nowMs: number): Column<Rated<OpenTransaction>>[] {
  return [
    {
      title: "Transactional id",
      layout: "prose",
      cell: ({ transactionalId }) => printable(transactionalId),
    },
    {
      title: "State",
      cell: ({ state, startMs, timeoutMs, isCurrent }) => (
        <span class="row">
          <StateBadge of={{ isCurrent }} tone="accent">
            {state}
          </StateBadge>
          {nowMs - startMs > timeoutMs && <Badge tone="error">Past its timeout</Badge>}
        </span>
      ),
    },
    {
      title: "Partitions",
      isSecondary: true,
      layout: "prose",
      cell: ({ topics }) => formatPartitions(topics),
    },
    { title: "Open for", layout: "number", cell: ({ startMs }) => formatDuration(nowMs - startMs) },
    {
      title: "Timeout",
      isSecondary: true,
      layout: "number",
      cell: ({ timeoutMs }) => formatDuration(timeoutMs),
    },
    {
      title: "Producer id",
      isSecondary: true,
      layout: "number",
      cell: ({ producerId }) => producerId,
    },
    {
      title: "Epoch",
      isSecondary: true,
      layout: "number",
      cell: ({ producerEpoch }) => producerEpoch,
    },
    {
      title: "Coordinator",
      isSecondary: true,
      layout: "number",
      cell: ({ coordinator }) => coordinator,
    },
  ];
}
