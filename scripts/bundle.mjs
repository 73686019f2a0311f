// npm run bundle: builds the JavaScript in dist.
//
//   dist/bin      the programs, and the parts of the library that it loads lazily. They form two builds.
//   dist/lib      the library's entry points, which run in the user's process
//   dist/console  the web console's pages, which run in a browser
//
// The packages in EXTERNAL_PACKAGES are loaded from node_modules. Every other package is bundled, in the version of
// our lock file. npm ignores the lock file of a dependency, so only bundling protects users from a change in a
// transitive dependency. The licenses go to dist/bin/THIRD-PARTY-NOTICES.txt, with the text in
// scripts/licenses for a package that lacks its own.
//
// Tests start and kill brokers often, so a broker should serve its first request within 400 ms. Loading its hundreds of
// modules one by one would take most of that. Libraries that only some configurations need, such as gRPC, those for TLS,
// prom-client and fastify, are imported lazily. test/e2e/integration/startup.test.ts lists the packages that a single
// node loads.
//
// We ship no V8 code cache. It would have 8 MB, fit only the Node release and the platform that built it, and need the
// broker as one script. See bin/compile-cache.js instead.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { compileFunction } from "node:vm";
import { build } from "esbuild";
import { bundleConsole } from "./bundle-console.mjs";
import { EXTERNAL_PACKAGES } from "./external-packages.mjs";
import { FIXTURE_ENTRY, LAZY_MODULES, LIBRARY_ENTRIES, MODULE_WRAPPERS } from "./library.mjs";
import {
  BUNDLED_PACKAGES_FILE,
  packageFoldersOf,
  thirdPartyNotices,
} from "./third-party-notices.mjs";

/** The programs, by their names in dist/bin. */
const PROGRAMS = {
  broker: "src/server/process/program.ts",
  supervisor: "src/cli/supervisor/main.ts",
  audit: "src/kit/targets/audit-main.ts",
  holdfast: "src/cli/main.ts",
  "lab-worker": "src/cli/lab/worker.ts",
};

/**
 * The entry points that contain the broker. They get a build of their own, because esbuild makes a chunk for each set of
 * entry points that share code: with the tools, a node would load over 50 files, and not 15. The code that both builds use,
 * about 1.4 MB, is there twice.
 */
const BROKER_ENTRIES = new Set(["broker", "embedded-broker", "lab-worker"]);

/** The packages that a library loads on demand, for a feature that Holdfast does not use. */
const UNUSED_PACKAGES = [
  // grpc-js: channelz and ORCA load reports.
  "@grpc/proto-loader",
  // fastify: routes with a JSON schema (see src/kit/control/server/http.ts), and `inject()`.
  "@fastify/ajv-compiler",
  "@fastify/fast-json-stringify-compiler",
  "light-my-request",
];

const catalog = await evaluatedModule("src/kit/control/api/catalog.ts");

const common = {
  bundle: true,
  platform: "node",
  target: "node26",
  external: [...EXTERNAL_PACKAGES, ...UNUSED_PACKAGES],
  metafile: true,
  logLevel: "warning",
};

rmSync("dist/bin", { recursive: true, force: true });
rmSync("dist/compile-cache", { recursive: true, force: true });
rmSync("dist/lib", { recursive: true, force: true });

const [consoleFiles, ...bundles] = await Promise.all([
  bundleConsole(),
  bundlePrograms((name) => BROKER_ENTRIES.has(name)),
  bundlePrograms((name) => !BROKER_ENTRIES.has(name)),
  bundleForwarder(),
  bundlePlatformCheck(),
  bundleLibrary(),
  bundleFixture(),
]);
const bundledPackages = packageFoldersOf([
  ...consoleFiles,
  ...bundles.flatMap(({ metafile }) => Object.keys(metafile.inputs)),
]);
writeFileSync("dist/bin/THIRD-PARTY-NOTICES.txt", thirdPartyNotices(bundledPackages));
writeFileSync(BUNDLED_PACKAGES_FILE, JSON.stringify(bundledPackages));

/** Builds the programs and lazy modules whose names `isIncluded` selects. */
function bundlePrograms(isIncluded) {
  return build({
    ...common,
    entryPoints: [
      ...Object.entries(PROGRAMS).map(([out, source]) => ({ in: source, out })),
      ...Array.from(LAZY_MODULES, ([source, out]) => ({ in: source, out })),
    ].filter(({ out }) => isIncluded(out)),
    outdir: "dist/bin",
    format: "esm",
    // Code that two programs use goes to a shared chunk, and that of a dynamic import to a lazy one. A dynamic
    // import of a CommonJS package then has only a default export.
    splitting: true,
    // The maps embed the sources, because the package does not ship them.
    sourcemap: true,
    plugins: [catalog, { name: "drop-dangling-maps", setup: dropDanglingMaps }],
    // Bundled CommonJS packages use these two names, which ES modules lack.
    banner: {
      js: [
        'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);',
        "const __dirname = import.meta.dirname;",
      ].join("\n"),
    },
  });
}

/** Builds a script that loads no other file, because a container gets it as the argument of `node -e`. */
function bundleForwarder() {
  return build({
    ...common,
    entryPoints: ["src/run/application/compose/forwarder-main.ts"],
    outfile: "dist/bin/forwarder.cjs",
    format: "iife",
  });
}

/** Builds the check that the launchers run first (bin/check-platform.js), for a Node that is too old for the rest. */
function bundlePlatformCheck() {
  return build({
    ...common,
    entryPoints: ["src/server/process/platform.ts"],
    outfile: "dist/bin/platform.cjs",
    format: "cjs",
    target: "node16",
  });
}

/**
 * Builds CommonJS without `import()` or `import.meta`, because jest supports neither by default. The ES module entry
 * points only re-export it, so there is one `ClusterError` class.
 */
async function bundleLibrary() {
  const bundle = await build({
    ...common,
    entryPoints: LIBRARY_ENTRIES.map((name) => ({ in: `src/${name}.ts`, out: name })),
    outdir: "dist/lib",
    outExtension: { ".js": ".cjs" },
    format: "cjs",
    banner: {
      js: '"use strict";\nconst importMetaUrl = require("node:url").pathToFileURL(__filename).href;',
    },
    define: { "import.meta.url": "importMetaUrl" },
    supported: { "dynamic-import": false },
    plugins: [
      { name: "link-entries", setup: linkEntries },
      { name: "link-lazy-modules", setup: linkLazyModules },
      catalog,
    ],
  });
  writeFileSync("dist/lib/import.cjs", "module.exports = (path) => import(path);\n");
  for (const { name, text } of MODULE_WRAPPERS) writeFileSync(`dist/lib/${name}.mjs`, text);
  return bundle;
}

/** Builds the fixture, which imports the user's Vitest, and the ES module entry points of the library. */
function bundleFixture() {
  return build({
    ...common,
    entryPoints: [`src/${FIXTURE_ENTRY}.ts`],
    outfile: `dist/lib/${FIXTURE_ENTRY}.mjs`,
    format: "esm",
    external: ["vitest"],
    plugins: [{ name: "link-entries", setup: (plugin) => linkEntries(plugin, "mjs") }],
  });
}

/**
 * Evaluates a module now, and returns a plugin that replaces it with its exported values, as JSON. The
 * module's imports then stay out of the bundle.
 */
async function evaluatedModule(path) {
  const options = { entryPoints: [path], bundle: true, platform: "node", format: "cjs" };
  const { outputFiles } = await build({ ...options, write: false });
  const module = {};
  compileFunction(outputFiles[0].text, ["module", "require"])(
    module,
    createRequire(import.meta.url),
  );
  const contents = Object.entries(module.exports)
    .map(([name, value]) => `export const ${name} = ${JSON.stringify(value)};`)
    .join("\n");
  const filter = new RegExp(`${path.replaceAll("/", ".")}$`);
  return {
    name: "evaluated-module",
    setup: (plugin) => plugin.onLoad({ filter }, () => ({ contents })),
  };
}

/** Makes an entry point load another entry point's bundle, instead of including a copy of its code. */
function linkEntries(plugin, extension = "cjs") {
  const entries = new Set(LIBRARY_ENTRIES.map((name) => resolve(`src/${name}.ts`)));
  plugin.onResolve({ filter: /^\..*\.ts$/ }, ({ kind, path, resolveDir }) => {
    if (kind === "entry-point") return null;
    const isEntry = entries.has(resolve(resolveDir, path));
    return isEntry ? { path: path.replace(/ts$/, extension), external: true } : null;
  });
}

/**
 * Makes each `import()` of src/index.ts load its bundle from dist/bin. It goes through import.cjs, which Node's own
 * loader loads. Jest's `require` would load it into the test's sandbox, where `import()` is not supported, Node's
 * errors and buffers fail `instanceof`, and timers and modules may be mocked.
 */
function linkLazyModules(plugin) {
  const importWithNode = `require("node:vm").runInThisContext("process")
    .getBuiltinModule("node:module").createRequire(__filename)("./import.cjs")`;
  plugin.onLoad({ filter: /src.index\.ts$/ }, ({ path }) => {
    if (path !== resolve("src/index.ts")) return null;
    const contents = readFileSync(path, "utf8").replaceAll(/\bimport\("(.+?)"\)/g, (_, lazy) => {
      const name = LAZY_MODULES.get(resolve("src", lazy));
      if (name === undefined) throw new Error(`Add ${lazy} to LAZY_MODULES in scripts/library.mjs`);
      return `${importWithNode}("../bin/${name}.js")`;
    });
    return { contents, loader: "ts" };
  });
}

/** Ignores the source maps of `ret`, a dependency of fastify, because they refer to unpublished files. */
function dropDanglingMaps(plugin) {
  plugin.onLoad({ filter: /node_modules.ret.dist.*\.js$/ }, ({ path }) => ({
    contents: readFileSync(path, "utf8").replace(/^\/\/# sourceMappingURL=.*/m, ""),
  }));
}
