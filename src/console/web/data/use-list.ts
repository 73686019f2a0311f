import type { ConsoleInput, ConsoleOutput } from "../../api/operations.ts";
import { useParameter } from "./address.ts";
import { type Polled, useQuery } from "./use-poll.ts";

type ListName = "topics" | "partitions" | "groups" | "groupPartitions" | "transactions";

/** The number of rows that a table shows at once, so that its cost does not grow with the cluster. */
export const PAGE_SIZE = 50;

/** The position in a list. */
export interface Paging {
  /** The number of rows on earlier pages. */
  readonly skip: number;
  readonly setSkip: (skip: number) => void;
}

/** The position in a list, whose page number is the address's parameter `name`. */
export function usePaging(name: `${string}page`, pageSize: number): Paging {
  const [page, setPage] = useParameter(name);
  return {
    skip: /^[1-9]\d{0,8}$/.test(page) ? (Number(page) - 1) * pageSize : 0,
    setSkip: (skip) => setPage(skip === 0 ? "" : String(skip / pageSize + 1)),
  };
}

/** Polls one page of a list. */
export function useList<Name extends ListName>(
  name: Name,
  filter: ConsoleInput<Name>,
): Polled<ConsoleOutput<Name>> & Paging {
  const paging = usePaging("page", PAGE_SIZE);
  return { ...useQuery(name, { ...filter, skip: paging.skip, limit: PAGE_SIZE }), ...paging };
}
