import type { LoggedRequest } from "../../../../kit/control/api/types.ts";
import { printable } from "../../../../audit/report/text/printable.ts";
import { Badge } from "../../components/badge.tsx";
import { Dialog, DialogButton } from "../../components/dialog.tsx";
import { Loaded } from "../../components/loaded.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { control } from "../../data/client.ts";
import { usePoll } from "../../data/use-poll.ts";
import { formatPartitions, formatTime, UNKNOWN } from "../../text/format.ts";

const LIMIT = 300;
const INTERVAL_MS = 2000;

const COLUMNS: readonly Column<LoggedRequest>[] = [
  { title: "Time", cell: ({ timestampMs }) => formatTime(timestampMs) },
  { title: "Node", cell: ({ node }) => node },
  { title: "API", cell: ({ api, apiVersion }) => `${api} v${apiVersion}` },
  { title: "Client id", layout: "clipped", cell: ({ clientId }) => printable(clientId ?? UNKNOWN) },
  {
    title: "Partitions",
    layout: "prose",
    cell: ({ topics }) => printable(formatPartitions(topics)),
  },
  {
    title: "Response",
    cell: ({ errors }) => (errors === null ? UNKNOWN : errors.join(", ") || "OK"),
  },
  { title: "Fault", cell: ({ fault }) => fault && <Badge tone="warning">{fault.action}</Badge> },
];

export function RequestLogButton() {
  return (
    <DialogButton label="Client requests">{(close) => <RequestLog onClose={close} />}</DialogButton>
  );
}

function RequestLog({ onClose }: { onClose: () => void }) {
  const log = usePoll(
    "requests",
    (signal) => control("requests", { limit: LIMIT }, signal),
    INTERVAL_MS,
  );
  return (
    <Dialog title="Latest client requests" isWide onClose={onClose}>
      <Loaded from={log}>
        {({ requests }) => (
          <Table
            label="Requests"
            rows={requests.toReversed()}
            columns={COLUMNS}
            keyOf={(request) => JSON.stringify(request)}
            pageSize={15}
            empty="No client has sent a request."
          />
        )}
      </Loaded>
    </Dialog>
  );
}
