import { readFileSync } from "node:fs";

const SECTIONS = {
  supported: "Supported APIs",
  unsupported: "Unsupported APIs",
} as const;

export type ApiStatus = keyof typeof SECTIONS;

/** The cells of each table row that docs/reference/protocol.md lists under the given status. */
export function documentedApis(status: ApiStatus): readonly (readonly string[])[] {
  const page = readFileSync(new URL("../../docs/reference/protocol.md", import.meta.url), "utf8");
  const section = page.split(/^## /m).find((text) => text.startsWith(SECTIONS[status]))!;
  return [...section.matchAll(/^\| (\d.*) \|$/gm)].map((match) => match[1]!.split(" | "));
}

/** The documented status of each API key. */
export function apiStatuses(): ReadonlyMap<number, ApiStatus> {
  return new Map(
    (Object.keys(SECTIONS) as ApiStatus[]).flatMap((status) =>
      documentedApis(status)
        .flatMap(([cell]) => keysIn(cell!))
        .map((key) => [key, status] as const),
    ),
  );
}

/** Expands a cell such as "88–89, 93". */
function keysIn(cell: string): number[] {
  return cell.split(", ").flatMap((range) => {
    const [first = 0, last = first] = range.split("–").map(Number);
    return Array.from({ length: last - first + 1 }, (_, index) => first + index);
  });
}

/** Whether Holdfast must have the message schemas of an API with this status. */
export function isSupported(status: ApiStatus | undefined): boolean {
  return status === "supported";
}
