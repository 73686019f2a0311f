import { must } from "../../base/assert.ts";
import { DIRTY, Dependencies, PROCESS, REALTIME, WR, WW } from "./dependencies.ts";
import { shortestPath, type Graph, type Hop } from "./graph.ts";
import type { IndexedHistory } from "./indexed-history.ts";
import type { DataEntry } from "./key-log.ts";
import type { CycleCase, CycleStep } from "./report.ts";

/** A class of dependency cycles, named as in Adya's thesis. */
interface Family {
  readonly name: "G0" | "G1c";
  /**
   * Bit masks of edge kinds. A cycle consists of `mask` edges and its level's order edges, and has
   * at least one `required` edge.
   */
  readonly mask: number;
  readonly required: number;
  /**
   * Indexes into `FAMILIES`. A component is skipped if one of these families already has a cycle in
   * it.
   */
  readonly impliedBy: readonly number[];
}

/**
 * G1c appears twice: first with only the edges that read_committed forbids in a cycle, then also
 * with those that it allows.
 */
const FAMILIES: readonly Family[] = [
  { name: "G0", mask: WW, required: WW, impliedBy: [0] },
  { name: "G1c", mask: WR, required: WR, impliedBy: [1] },
  { name: "G1c", mask: WW | WR | DIRTY, required: WR | DIRTY, impliedBy: [1, 2] },
];

/**
 * The ordering edges that a cycle may also use, most severe first: a cycle that needs none is the
 * worst.
 */
const LEVELS = [
  { suffix: "", order: 0 },
  { suffix: "-process", order: PROCESS },
  { suffix: "-realtime", order: REALTIME },
] as const;

/** Edge kinds that make a cycle tolerated. Kafka isolates neither writes nor uncommitted reads. */
const ALLOWED = WW | DIRTY;

/** A node of a cycle, with the kind of its outgoing edge. */
interface Link {
  readonly node: number;
  readonly kind: number;
}

/**
 * Finds cycles in the dependency graph of a history. Reports one short cycle per strongly connected
 * component and family, under the most severe name that applies.
 */
export function findCycles(history: IndexedHistory): CycleCase[] {
  const dependencies = new Dependencies(history);
  const graph = dependencies.toGraph();
  // Real-time order includes process order, so every cycle lies in a component of this mask.
  const all = FAMILIES.reduce((mask, family) => mask | family.mask, REALTIME);
  const nodes = Array.from({ length: graph.nodeCount }, (_, node) => node);
  const regions = graph.components(all, nodes, () => true);
  if (regions.length === 0) return [];
  const labels = new Int32Array(graph.nodeCount);
  for (const [index, region] of regions.entries()) {
    for (const node of region) labels[node] = index + 1;
  }
  const search = new CycleSearch(dependencies, graph);
  // The time nodes of process order are in no region, but they connect operations that are.
  const isInside = (node: number): boolean =>
    labels[node] !== 0 || dependencies.entry(node) === undefined;
  const members = regions.flat();
  return LEVELS.flatMap((level) =>
    FAMILIES.flatMap((family, index) => {
      const mask = family.mask | level.order;
      return graph
        .components(mask, members, isInside)
        .flatMap((component) => search.findIn(component, index, level));
    }),
  );
}

class CycleSearch {
  readonly #dependencies: Dependencies;
  readonly #graph: Graph;
  /** For each family, one node of every cycle found so far. */
  readonly #found = FAMILIES.map(() => new Set<number>());

  constructor(dependencies: Dependencies, graph: Graph) {
    this.#dependencies = dependencies;
    this.#graph = graph;
  }

  findIn(
    component: readonly number[],
    index: number,
    { suffix, order }: (typeof LEVELS)[number],
  ): CycleCase[] {
    const family = must(FAMILIES[index], "the family exists");
    const known = family.impliedBy.map((other) => must(this.#found[other], "the family exists"));
    if (component.some((node) => known.some((nodes) => nodes.has(node)))) return [];
    const cycle = this.#cycle(new Set(component), family, order);
    if (cycle === null) return [];
    must(this.#found[index], "the family exists").add(
      must(cycle[0], "the cycle is not empty").node,
    );
    return [this.#toCase(cycle, `${family.name}${suffix}`)];
  }

  /**
   * Returns a cycle that starts with one of the family's required edges, or null if the component
   * has no such edge. The cycle includes an edge of `order`: otherwise an earlier level would have
   * found it.
   */
  #cycle(component: ReadonlySet<number>, { mask, required }: Family, order: number): Link[] | null {
    const isInside = (node: number): boolean => component.has(node);
    for (const from of component) {
      for (const hop of this.#graph.hops(from, required)) {
        if (!isInside(hop.node)) continue;
        const ends = { from: hop.node, to: from };
        const back = shortestPath(this.#graph, ends, mask | order, isInside);
        return links(from, [hop, ...must(back, "a strongly connected component has a path back")]);
      }
    }
    return null;
  }

  #toCase(cycle: readonly Link[], type: CycleCase["type"]): CycleCase {
    const entries: DataEntry[] = [];
    const kinds: number[] = [];
    for (const { node, kind } of cycle) {
      const entry = this.#dependencies.entry(node);
      // Skip time nodes: a path through them is reported as a single step.
      if (entry === undefined) continue;
      entries.push(entry);
      kinds.push(kind);
    }
    const steps = entries.map((before, index): CycleStep => {
      const kind = must(kinds[index], "each operation of the cycle has an edge");
      if (kind === PROCESS) return { kind: "process" };
      if (kind === REALTIME) return { kind: "realtime" };
      const after = must(
        entries[(index + 1) % entries.length],
        "each operation of the cycle has a successor",
      );
      return this.#dependencies.explain(kind, before, after);
    });
    const operations = entries.map(({ operation }) => operation);
    const isTolerated = kinds.some((kind) => (kind & ALLOWED) !== 0);
    return { type, isTolerated, steps, operations };
  }
}

/** Pairs each node of a cycle with its outgoing edge. The last hop leads back to `from`. */
function links(from: number, hops: readonly Hop[]): Link[] {
  return hops.map(({ kind }, index) => ({ node: hops[index - 1]?.node ?? from, kind }));
}
