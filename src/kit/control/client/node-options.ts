/** The option with which Yarn loads its Plug'n'Play resolver. Yarn quotes a path that has spaces. */
const YARN_RESOLVER = /(?<=^|\s)--require\s+("(\\.|[^"\\])*\.pnp\.c?js"|\S*\.pnp\.c?js)(?=\s|$)/;

/**
 * Returns the part of `NODE_OPTIONS` that the cluster's processes inherit. Loaders, coverage and debugger flags are
 * meant for the test. But under Yarn's default linker there is no node_modules, and only its resolver finds our
 * dependencies. Its ES module loader is not needed: the bundles `require` them, and `preferUnplugged` in package.json
 * makes Yarn extract the bundles themselves.
 */
export function inheritedNodeOptions(nodeOptions = ""): string {
  return YARN_RESOLVER.exec(nodeOptions)?.[0] ?? "";
}

/**
 * Node's arguments for the supervisor and the nodes of a test cluster. V8's young generation starts small, so a process
 * would collect garbage about ten times while it loads its code, once in full.
 */
export const QUICK_START_ARGUMENTS: readonly string[] = ["--min-semi-space-size=16"];
