import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";

// Rules about files as a whole, such as which folder may import which. .oxlintrc.json has the rest.
// oxlint lacks `no-restricted-syntax`, so the restrictions on syntax are here too.

/**
 * The layers inside each folder, lowest first. A file may import from its own folder and from lower
 * layers. Folders that share a layer may not import each other. "." stands for the files directly
 * in the folder.
 */
const LAYERS: Readonly<Record<string, string>> = {
  "": "src < test",
  src: "base < protocol < rpc, storage, client, intercept < raft, replica < server < timeline < faults < audit < kit < run, lab < sim, console < cli < . < runners",
  "src/protocol": "errors < codec < messages < records < . < requests",
  "src/protocol/messages": ". < internal, metadata",
  "src/storage": "format < disk, segment < journal < log < cleaner < manager",
  "src/raft": "core < transport, log < bootstrap, .",
  "src/replica": "stream < partition < fetch < .",
  "src/server":
    "config < metadata < security < controller, coordinator < transaction, share < group < lifecycle < network < peers, admin, quota < api < metrics < http < . < process",
  "src/server/controller": "core < fencing < .",
  "src/server/security": ". < acl, sasl, tls",
  "src/server/share": ". < state, dead-letters, partition < delivery",
  "src/server/api": ". < handlers",
  "src/server/group": "shard < assignors, classic < consumer < share < .",
  "src/intercept": ". < faults < ledger < supervised",
  "src/lab": "matrix < page",
  "src/sim": "checker, runtime < clients < cluster < workloads",
  "src/console": "api < server, web",
  "src/console/web": "styles, text < data < components < pages < .",
  "src/console/web/pages": "topic < faults, partition, .",
  "src/console/server": "kafka < monitor < records < .",
  "src/audit": "codecs < checks < report",
  "src/kit": "control, wire < targets",
  "src/faults": "model < steps < combinations < . < scenarios",
  "src/kit/wire": ". < kafka",
  "src/run/relays": "protocols < .",
  "src/run/relays/protocols": ". < http, postgresql",
  "src/audit/checks":
    "common < processes < results < inputs < liveness < evidence < findings < brokers < applications < verdict < trial < .",
  "src/audit/report":
    "model < text < advice, causes, exploration < findings, trace < summary < html < formats < .",
  "src/kit/control": "api < client, server",
  "src/kit/targets": ". < security, schema-registry < nodes < holdfast, kafka < supervisor",
  "src/kit/targets/supervisor": "state < admin < evidence, faults < scenarios < . < operations",
  "src/run": "outcomes, relays < application < engine",
  "src/run/application": "addresses, execution < delivery < . < processes < dependencies < compose",
  "src/run/application/delivery": "common < feeds, sinks < .",
  "src/run/engine":
    "options < option-table, secrets < config < strategies < phases, saved < trial < init, jobs < ., explore",
  "src/cli": "common < cluster, doctor, run, supervisor < console, explain, lab < .",
  "test/sim": "clients < cluster < workloads < .",
  "test/sim/workloads": "data, node, quorum < groups, transactions < audit, share",
};

interface SourceFile {
  readonly path: string;
  readonly text: string;
  readonly imports: readonly string[];
}

/** The sources, and the simulator's workloads, which must be as deterministic as the broker. */
const files = ["src", "test/sim"]
  .flatMap((root) =>
    readdirSync(root, { recursive: true, encoding: "utf8" }).map((name) => join(root, name)),
  )
  .filter((path) => /\.tsx?$/.test(path))
  .map((path): SourceFile => {
    const text = readFileSync(path, "utf8");
    return { path, text, imports: importsOf(text) };
  });

function importsOf(text: string): string[] {
  const pattern = /(?:\bfrom\s+|\bimport\s*\(\s*|^import\s+|\brequire\(\s*)"([^"]+)"/gm;
  return [...text.matchAll(pattern)].map((match) => match[1]!);
}

/** The source files that `file` imports, as paths from the repository root. */
function dependenciesOf(file: SourceFile): string[] {
  return file.imports
    .filter((specifier) => specifier.startsWith("."))
    .map((specifier) => join(dirname(file.path), specifier));
}

/** The files whose code runs when `roots` are imported. An import of types alone runs none. */
function loadedBy(roots: readonly SourceFile[]): SourceFile[] {
  const loaded = new Map(roots.map((file) => [file.path, file]));
  // The iteration also visits the entries that it adds.
  for (const [path, { text }] of loaded) {
    const code = text.replace(/^(import|export) type [^;=]* from "[^"]+";/gm, "");
    const file = { path, text: code, imports: importsOf(code) };
    loaded.set(path, file);
    for (const imported of dependenciesOf(file).filter((each) => !loaded.has(each)))
      loaded.set(
        imported,
        files.find((each) => each.path === imported)!,
      );
  }
  return [...loaded.values()];
}

/** Whether LAYERS lets one file import another. The deepest folder that holds both decides. */
function mayImport(importer: string, imported: string): boolean {
  const from = dirname(importer).split("/");
  const to = dirname(imported).split("/");
  if (dirname(importer) === dirname(imported)) return true;
  let depth = 0;
  while (from[depth] === to[depth]) depth += 1;
  const layers = LAYERS[from.slice(0, depth).join("/")]?.split(" < ") ?? [];
  const layerOf = (folder = "."): number =>
    layers.findIndex((layer) => layer.split(", ").includes(folder));
  return layerOf(to[depth]) !== -1 && layerOf(to[depth]) < layerOf(from[depth]);
}

/** Modules that do I/O, and the only files that may import them. The rest of src uses the ports. */
const IO_MODULES: readonly { readonly module: RegExp; readonly files: RegExp }[] = [
  {
    module: /^(node:)?fs(\/promises)?$/,
    files:
      /^test\/sim\/workloads\/audit\/supervisor\.ts|^src\/(storage\/disk\/(node-disk|name-calls|lock-files|lost-pages|sync-files)\.ts|server\/(config\/|security\/sasl\/jwks\.ts|process\/)|intercept\/(ledger\/files|supervised\/request-log)\.ts|timeline\/|kit\/(control|targets)\/|run\/|cli\/cluster\/|cli\/run\/(execute|init|run-file)\.ts|audit\/report\/(formats\/files|html\/page)\.ts|cli\/lab\/(lab|real|writer)\.ts|console\/server\/pages\.ts|runners\/failed-test\.ts)/,
  },
  {
    module: /^(node:)?(net|tls)$/,
    files:
      /^src\/(rpc\/grpc-|server\/(network\/|security\/(tls\/|acl\/subnets\.ts))|storage\/disk\/(node-disk|directory-lock)\.ts|client\/|kit\/(wire|control|targets)\/|run\/|cli\/doctor\/)/,
  },
  {
    module: /^(node:)?(timers|timers\/promises)$/,
    files: /^src\/(base\/clock|kit\/control\/client\/sender)\.ts$/,
  },
  {
    module: /^(node:)?zlib$/,
    files:
      /^src\/(protocol\/records\/compression|server\/process\/offload|run\/(application|relays)\/|client\/record-ids)/,
  },
  {
    module: /^(node:)?child_process$/,
    files:
      /^src\/(kit\/(control|targets)\/|run\/application\/|cli\/|server\/process\/limits\.ts|storage\/disk\/sync-files\.ts)/,
  },
  {
    module: /^(node:)?http$/,
    files:
      /^src\/(server\/(http\/(limited-server|admin-http)|security\/sasl\/jwks)\.ts|client\/metrics\.ts|kit\/(control|targets)\/|run\/application\/)/,
  },
  {
    module: /^(node:)?https$/,
    files: /^src\/(server\/security\/sasl\/jwks\.ts$|run\/application\/)/,
  },
  { module: /^(node:)?(worker_threads|cluster|dgram|http2)$/, files: /^$/ },
  { module: /^@grpc\//, files: /^src\/rpc\/grpc-/ },
  { module: /^protobufjs/, files: /^src\/(rpc|(audit|kit)\/.*)\/protobuf\.ts$/ },
];

describe("architecture", () => {
  test("imports point to lower layers only", () => {
    const wrong = files.flatMap((file) =>
      dependenciesOf(file)
        .filter((imported) => !mayImport(file.path, imported))
        .map((imported) => `${file.path} imports ${imported}`),
    );
    expect(wrong).toEqual([]);
  });

  test("no file imports itself, directly or through other files", () => {
    // Remove files whose imports have all been removed. What remains is in a cycle or imports one.
    const remaining = new Map(files.map((file) => [file.path, dependenciesOf(file)]));
    for (let size = Infinity; remaining.size < size;) {
      size = remaining.size;
      for (const [path, imported] of remaining) {
        if (!imported.some((each) => remaining.has(each))) remaining.delete(path);
      }
    }
    expect([...remaining.keys()]).toEqual([]);
  });

  test("only the process entry points and the simulator choose a disk implementation", () => {
    const wrong = files
      .filter(
        (file) =>
          !/^src\/(storage\/disk|server\/process|kit\/targets|sim)\/|^test\/sim\//.test(file.path),
      )
      .filter((file) => dependenciesOf(file).some((path) => path.startsWith("src/storage/disk/")));
    expect(wrong.map((file) => file.path)).toEqual([]);
  });

  test("only the designated files import modules for files, sockets, timers and threads", () => {
    const wrong = files.flatMap((file) =>
      file.imports.flatMap((specifier) =>
        IO_MODULES.filter((io) => io.module.test(specifier) && !io.files.test(file.path)).map(
          () => `${file.path} imports ${specifier}`,
        ),
      ),
    );
    expect(wrong).toEqual([]);
  });

  describe("the checks, and all code that they load,", () => {
    const loaded = loadedBy(files.filter(({ path }) => path.startsWith("src/audit/checks/")));

    test("import no module that does I/O", () => {
      // An allowlist, so that a new module is noticed. These only compute, and
      // node:module only loads CRC-32C and codecs. The libraries for schemas are given texts, never paths.
      const pure =
        /^(\.|node:(buffer|crypto|module|util|zlib)$|crc-32|@node-rs\/crc32|hysnappy|lz4-napi|@hyperjump\/json-pointer|avsc|protobufjs|ajv)/;
      const wrong = loaded.flatMap(({ path, imports }) =>
        imports.filter((each) => !pure.test(each)).map((each) => `${path} imports ${each}`),
      );
      expect(loaded.map(({ path }) => path)).toContain("src/protocol/records/batch.ts");
      expect(wrong).toEqual([]);
    });

    test("read no clock and nothing else of their process", () => {
      const impure =
        /\b(Date\.now|performance\.|(System)?Clock\b|set(Timeout|Interval|Immediate)|Math\.random|fetch\(|console\.|process\.(env|argv|cwd|hrtime|uptime|std))/;
      const wrong = loaded.flatMap(({ path, text }) => {
        const [match] = impure.exec(text.replace(/\/\*[^]*?\*\/|\/\/.*/g, "")) ?? [];
        return match === undefined ? [] : `${path} uses ${match}`;
      });
      expect(wrong).toEqual([]);
    });
  });

  test("the Raft core and the high watermark rules contain no async code", () => {
    const pure = files.filter((file) =>
      /^src\/(raft\/core\/|replica\/partition\/high-watermark\.ts)/.test(file.path),
    );
    const wrong = pure.filter((file) => /\basync\b|\bawait\b|\bPromise\b/.test(file.text));
    expect(pure.length).toBeGreaterThan(0);
    expect(wrong.map((file) => file.path)).toEqual([]);
  });

  test.each([
    ["the time comes from Clock, not from a new Date", /(?<![`"])new Date\(\)/],
    ["properties are written out, not spread from a literal, which is slow", /\.\.\.\{/],
  ])("%s", (_rule, pattern) => {
    expect(files.filter((file) => pattern.test(file.text)).map((file) => file.path)).toEqual([]);
  });

  test("relative imports name the .ts file", () => {
    const wrong = files.flatMap((file) =>
      file.imports
        .filter((specifier) => specifier.startsWith(".") && !/\.(tsx?|css|svg)$/.test(specifier))
        .map((specifier) => `${file.path} imports ${specifier}`),
    );
    expect(wrong).toEqual([]);
  });

  test("every package that is imported is a dependency or a peer, even if the build bundles it", () => {
    const manifest = JSON.parse(readFileSync("package.json", "utf8")) as Record<string, object>;
    const declared = { ...manifest["dependencies"], ...manifest["peerDependencies"] };
    const wrong = files.flatMap((file) =>
      file.imports
        .filter((specifier) => !specifier.startsWith(".") && !specifier.startsWith("node:"))
        .map((specifier) => /^(@[^/]+\/[^/]+|[^/]+)/.exec(specifier)![0])
        .filter((name) => !(name in declared))
        .map((name) => `${file.path} imports ${name}`),
    );
    expect(wrong).toEqual([]);
  });

  test("every TODO comment names an issue", () => {
    const wrong = files.filter((file) => /\b(TODO|FIXME|XXX|HACK)\b(?!\(#\d+\))/.test(file.text));
    expect(wrong.map((file) => file.path)).toEqual([]);
  });

  test("every top-level source folder has a README of at most 40 lines", () => {
    const folders = readdirSync("src").filter((name) => !name.endsWith(".ts"));
    const lengths = folders.map((folder) => ({
      folder,
      lines: readFileSync(join("src", folder, "README.md"), "utf8")
        .trimEnd()
        .split("\n").length,
    }));
    expect(lengths.filter(({ lines }) => lines > 40)).toEqual([]);
  });

  test("the lock file names no registry and no runtime dependency needs an install script", () => {
    const lock = readFileSync("package-lock.json", "utf8");
    expect(lock).not.toContain('"resolved"');
    const packages = (
      JSON.parse(lock) as {
        packages: Record<string, { hasInstallScript?: boolean; dev?: boolean; optional?: boolean }>;
      }
    ).packages;
    const scripted = Object.entries(packages)
      .filter(([, entry]) => entry.hasInstallScript === true && entry.dev !== true)
      .map(([name]) => name);
    // The script of protobufjs 7, which a package of grpc-js depends on, only prints advice on version ranges.
    expect(scripted).toEqual(["node_modules/@grpc/proto-loader/node_modules/protobufjs"]);
  });
});
