import { useLayoutEffect } from "preact/hooks";
import type { Paging } from "../data/use-list.ts";
import { formatNumber } from "../text/format.ts";

interface PagerProps extends Paging {
  readonly pageSize: number;
  readonly total: number;
}

/** Moves between the pages of a list. Nothing if the list has only one. */
export function Pager({ skip, setSkip, pageSize, total }: PagerProps) {
  const lastSkip = Math.max(Math.ceil(total / pageSize) - 1, 0) * pageSize;
  useLayoutEffect(() => {
    // A live list can shrink below the page that is shown. An empty one may still be loading.
    if (skip > lastSkip && total > 0) setSkip(lastSkip);
  }, [skip, lastSkip, total, setSkip]);
  if (lastSkip === 0) return null;

  // Unlike `disabled`, `aria-disabled` lets a button keep the keyboard focus.
  const button = (text: string, target: number) => (
    <button aria-disabled={target === skip} onClick={() => setSkip(target)}>
      {text}
    </button>
  );
  const range = `${formatNumber(skip + 1)}–${formatNumber(Math.min(skip + pageSize, total))}`;
  return (
    <div class="row pager">
      <span class="muted small">{`${range} of ${formatNumber(total)}`}</span>
      {button("First", 0)}
      {button("Previous", Math.max(skip - pageSize, 0))}
      {button("Next", Math.min(skip + pageSize, lastSkip))}
      {button("Last", lastSkip)}
    </div>
  );
}
