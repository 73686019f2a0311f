import type { ComponentChildren } from "preact";
import type { Page } from "../../api/types.ts";
import { useIsCurrent } from "../data/cluster.ts";
import { PAGE_SIZE, type Paging, usePaging } from "../data/use-list.ts";
import type { Polled } from "../data/use-poll.ts";
import { Loaded } from "./loaded.tsx";
import { Pager } from "./pager.tsx";

const UNKNOWN_LIST = "Unknown until the nodes that are offline return, or are replaced.";
const PARTIAL_LIST = "This list is the last known, and may be incomplete.";

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /**
   * A `number` is aligned right, and `prose` wraps. `clipped` cuts long text off, and `fill` does so
   * at the width that the other columns leave.
   */
  readonly layout?: "number" | "prose" | "clipped" | "fill";
  /** Whether a narrow screen leaves the column out. */
  readonly isSecondary?: boolean;
}

interface TableOptions<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly keyOf: (row: Row) => string | number;
  /** The text in place of a table without rows. */
  readonly empty: string;
}

/** A table of rows that the page holds. */
export function Table<Row>({
  rows,
  pageSize = PAGE_SIZE,
  ...options
}: TableOptions<Row> & { rows: readonly Row[]; pageSize?: number }) {
  const { skip, setSkip } = usePaging(`${options.label.toLowerCase()}-page`, pageSize);
  return (
    <>
      <Rows {...options} rows={rows.slice(skip, skip + pageSize)} />
      <Pager skip={skip} setSkip={setSkip} pageSize={pageSize} total={rows.length} />
    </>
  );
}

/** A table of a list that the server divides into pages. `list` comes from `useList`. */
export function ListTable<Row>({
  list,
  ...options
}: TableOptions<Row> & { list: Polled<Page<Row>> & Paging }) {
  const isCurrent = useIsCurrent({ isCurrent: list.data?.isComplete === true });
  return (
    <Loaded from={list}>
      {({ items, total }) => (
        <>
          <Rows {...options} rows={items} empty={isCurrent ? options.empty : UNKNOWN_LIST} />
          {!isCurrent && total > 0 && <p class="muted small">{PARTIAL_LIST}</p>}
          <Pager skip={list.skip} setSkip={list.setSkip} pageSize={PAGE_SIZE} total={total} />
        </>
      )}
    </Loaded>
  );
}

function Rows<Row>({
  label,
  columns,
  rows,
  keyOf,
  empty,
}: TableOptions<Row> & { rows: readonly Row[] }) {
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  return (
    // The container takes the focus so that the arrow keys can scroll a wide table.
    <div class="table" tabIndex={0}>
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} scope="col" class={classOf(column)}>
                {column.title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map((column) => (
                <td key={column.title} class={classOf(column)}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function classOf<Row>({ layout, isSecondary = false }: Column<Row>): string {
  return `${layout ?? ""} ${isSecondary ? "secondary" : ""}`;
}
