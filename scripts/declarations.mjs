// Writes the library's type declarations to dist/lib. Run it after scripts/bundle.mjs, which empties that folder.
//
// It emits only the files that the entry points' declarations refer to, and leaves type checking to
// the linter. That takes a second, where tsc would check and emit the whole broker.
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative, resolve } from "node:path";
import { FIXTURE_ENTRY, LAZY_MODULES, LIBRARY_ENTRIES, MODULE_WRAPPERS } from "./library.mjs";

// An `import` would first scan the 9 MB of the compiler for its exports.
const ts = createRequire(import.meta.url)("typescript");

const RELATIVE_IMPORT = /"(\.[^"]*)\.ts"/g;

const sources = new Set(LIBRARY_ENTRIES.map((name) => resolve("src", `${name}.ts`)));
const fixture = resolve("src", `${FIXTURE_ENTRY}.ts`);
const program = createProgram([...sources, fixture]);

// A Set's iterator also visits the files that the loop adds.
for (const source of sources) {
  const declarations = declarationsOf(source);
  if (/["']zod["'/]/.test(declarations)) {
    throw new Error(
      `The public types in ${source} refer to zod, which the package's users do not have`,
    );
  }
  for (const [, path] of declarations.matchAll(RELATIVE_IMPORT)) {
    sources.add(join(dirname(source), `${path}.ts`));
  }
  const output = join("dist/lib", relative("src", source)).replace(/\.ts$/, ".d.cts");
  mkdirSync(dirname(output), { recursive: true });
  writeFileSync(output, declarations.replaceAll(RELATIVE_IMPORT, '"$1.cjs"'));
}

for (const { name, text } of MODULE_WRAPPERS) writeFileSync(`dist/lib/${name}.d.mts`, text);

// The compiler drops the import of the matcher, which gives `expect` its type.
writeFileSync(
  `dist/lib/${FIXTURE_ENTRY}.d.mts`,
  `import "./matchers.mjs";\n${declarationsOf(fixture).replaceAll(RELATIVE_IMPORT, '"$1.mjs"')}`,
);

// In a .d.cts file, `declare module "vitest"` extends Vitest's CommonJS types, which an ES module never loads.
appendFileSync(
  "dist/lib/runners/matchers.d.mts",
  `import type { HoldfastMatchers } from "./matchers.cjs";
declare module "vitest" {
  interface Matchers extends HoldfastMatchers {}
}
`,
);

function createProgram(rootNames) {
  const { config } = ts.readConfigFile("tsconfig.json", ts.sys.readFile);
  const options = {
    ...ts.convertCompilerOptionsFromJson(config.compilerOptions, ".").options,
    noEmit: false,
    noCheck: true,
    declaration: true,
    emitDeclarationOnly: true,
    stripInternal: true,
  };
  // No public type comes from the broker's or the runner's implementation, so hide them rather than parse them.
  const fileExists = (path) => !LAZY_MODULES.has(resolve(path)) && ts.sys.fileExists(path);
  return ts.createProgram(rootNames, options, { ...ts.createCompilerHost(options), fileExists });
}

function declarationsOf(source) {
  let text;
  const { diagnostics } = program.emit(program.getSourceFile(source), (_path, output) => {
    text = output;
  });
  if (diagnostics.length === 0) return text;
  throw new Error(ts.formatDiagnostics(diagnostics, ts.createCompilerHost({})));
}
