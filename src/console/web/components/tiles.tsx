import type { ComponentChildren } from "preact";
import type { Tone } from "./badge.tsx";

/** A row of key figures. Its children are `Tile`s. */
export function Tiles({ children }: { children: ComponentChildren }) {
  return <dl class="tiles">{children}</dl>;
}

interface TileProps {
  readonly label: string;
  readonly tone?: Tone;
  /** False for a value that is only the last known. */
  readonly isCurrent?: boolean;
  readonly children: ComponentChildren;
}

export function Tile({ label, tone, isCurrent = true, children }: TileProps) {
  return (
    <div class={tone}>
      <dt>{isCurrent ? label : `${label} (last known)`}</dt>
      <dd>{children}</dd>
    </div>
  );
}
