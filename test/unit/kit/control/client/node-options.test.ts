import { expect, test } from "vitest";
import { inheritedNodeOptions } from "../../../../../src/kit/control/client/node-options.ts";

test.for([
  "--require /app/.pnp.cjs",
  '--require "/my app/.pnp.cjs"',
  String.raw`--require "/my \"app\"/.pnp.cjs"`,
  "--require /app/.pnp.js",
])("keeps Yarn's %s, and no other option", (resolver) => {
  const before = '--require "/my app/setup.cjs" --inspect';
  const after = '--experimental-loader file:///app/.pnp.loader.mjs --require "/my app/trace.cjs"';
  expect(inheritedNodeOptions(resolver)).toBe(resolver);
  expect(inheritedNodeOptions(`${before} ${resolver} ${after}`)).toBe(resolver);
});

test.for([undefined, "", "--import tsx --require ./setup.cjs", "--require /app/.pnp.cjs.backup"])(
  "keeps nothing of %j",
  (nodeOptions) => {
    expect(inheritedNodeOptions(nodeOptions)).toBe("");
  },
);
