import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { apiByKey } from "../../src/protocol/apis.ts";
import { documentedApis } from "../golden/api-status.ts";
import {
  type CodeBlock,
  codeBlocksOf,
  linksOf,
  proseOf,
  shellCommentsIn,
} from "../support/markdown.ts";

/** The top-level folders that are under version control. */
const FOLDERS = [
  ".ci",
  "bin",
  "charts",
  "config",
  "docker",
  "docs",
  "examples",
  "packages",
  "scripts",
  "src",
  "test",
];

function filesIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (!entry.isDirectory()) return [path];
    return [".venv", "node_modules", "software"].includes(entry.name) ? [] : filesIn(path);
  });
}

const pages = [...readdirSync("."), ...FOLDERS.flatMap(filesIn)].filter((path) =>
  path.endsWith(".md"),
);

/** The API of a handler's file, with the handler's own max version if it stops below the schema's. */
function apiOfHandler(fileName: string) {
  const api = apiByKey(Number.parseInt(fileName, 10))!;
  const source = readFileSync(join("src/server/api/handlers", fileName), "utf8");
  const maxVersion = Number(/\{ maxVersion: (\d+) \}/.exec(source)?.[1] ?? api.maxVersion);
  return { ...api, maxVersion };
}

/**
 * The words in code font that start with a top-level folder. A pattern such as `config/node-*` is
 * reduced to the folder that contains it.
 */
function repositoryPathsOf(page: string): string[] {
  return [...proseOf(page).matchAll(/`([^`]+)`/g)]
    .flatMap((match) => match[1]!.split(/\s+/))
    .filter((word) => FOLDERS.some((folder) => word.startsWith(`${folder}/`)))
    .map((path) => path.replace(/[^/]*[*{<…].*$/, ""));
}

/** The names of the npm scripts that a file runs, or tells its reader to run. */
function scriptsIn(file: string): string[] {
  const mentions = readFileSync(file, "utf8").matchAll(/\bnpm run (?:--?\w+ )*(\w[\w:-]*\w)/g);
  return [...mentions].map((match) => match[1]!);
}

function scriptsOf(packageFile: string): string[] {
  const { scripts = {} } = JSON.parse(readFileSync(packageFile, "utf8")) as { scripts?: object };
  return Object.keys(scripts);
}

/** The text of a block that a reader pastes at a prompt. A block with a title is a file to save. */
function commandsOf({ language, title, text }: CodeBlock): string {
  if (language === "console") return text.match(/(?<=^\$ )(.*\\\n)*.*/gm)?.join("\n") ?? "";
  return title === undefined && ["sh", "bash", "shell", "zsh"].includes(language) ? text : "";
}

/** Whether the source has a class, a function, a method or a property with that name. */
function isDefinedIn(source: string, name: string): boolean {
  return new RegExp(`(class|function) ${name}\\b|^ +(async )?${name}[(<:]`, "m").test(source);
}

describe("documents", () => {
  test("every relative link points to an existing file and heading", () => {
    const links = linksOf(pages);
    expect(links.length).toBeGreaterThan(20);
    expect(links.filter(({ isBroken }) => isBroken)).toEqual([]);
  });

  test("in the npm package, which lacks the studies, only the two READMEs link to them", () => {
    const isChecked = /^(CHANGELOG|SECURITY)\.md$|^(config|examples)\/|^docs\/(?!studies|README)/;
    const links = linksOf(pages.filter((page) => isChecked.test(page)));
    expect(links.length).toBeGreaterThan(20);
    expect(links.filter(({ link }) => /\bstudies\b/.test(link))).toEqual([]);
  });

  test("every repository path in code font exists", () => {
    const paths = pages.flatMap((page) => repositoryPathsOf(page).map((path) => ({ page, path })));
    expect(paths.length).toBeGreaterThan(20);
    expect(paths.filter(({ path }) => !existsSync(path))).toEqual([]);
  });

  test("the architecture page links each class and function to a file that defines it", () => {
    const links = [
      ...proseOf("docs/internals/architecture.md").matchAll(
        /\[`([\w.#]+)`\]\(\.\.\/\.\.\/(src\/\S+?\.ts)\)/g,
      ),
    ];
    expect(links.length).toBeGreaterThan(20);
    const missing = links.flatMap(([, names, path]) =>
      names!
        .split(".")
        .filter((name) => !isDefinedIn(readFileSync(path!, "utf8"), name))
        .map((name) => `${name} in ${path}`),
    );
    expect(missing).toEqual([]);
  });

  test("every npm script that a file mentions exists", () => {
    const files = [...readdirSync("."), ...[".github", ...FOLDERS].flatMap(filesIn)].filter(
      (path) => statSync(path).isFile() && !/\.(gz|png)$/.test(path),
    );
    const mentions = files.flatMap((file) => scriptsIn(file).map((script) => ({ file, script })));
    expect(mentions.length).toBeGreaterThan(20);
    // The examples and the guides also speak of the scripts of the example projects and of the reader's.
    const examples = files.filter((path) => /^examples\/.*package\.json$/.test(path));
    const own = scriptsOf("package.json");
    const all = [...own, ...examples.flatMap(scriptsOf), "my-service"];
    const unknown = mentions.filter(
      ({ file, script }) =>
        !(/^(examples|docs\/(broker|testing))\//.test(file) ? all : own).includes(script),
    );
    expect(unknown).toEqual([]);
  });

  test("no page, script, source file or test spells out a path of a development machine", () => {
    // The users ann, app, me and runner are made up, for tests of how paths are shown. The image has appuser.
    const absolute = /(?<![\w./}-])\/(work|root|Users|home(?!\/(ann|app|appuser|me|runner)\b))\/\w/;
    const besideRepository = /(?<!\.\.\/)\.\.\/shared\b/;
    const wrong = [...new Set([...pages, ...FOLDERS.flatMap(filesIn)])]
      .filter((path) => !/\.(br|gz|png)$/.test(path))
      .filter((path) => {
        const text = readFileSync(path, "utf8");
        return absolute.test(text) || besideRepository.test(text);
      });
    expect(wrong).toEqual([]);
  });

  test("no page fetches the package `holdfast`, which is unrelated software on npm and PyPI", () => {
    const runs = /\b(npx|bunx|uvx|dlx|npm exec|pipx run)( -[\w-]+)* holdfast(?![\w-])/g;
    const installs =
      /\b(p?npm|yarn|pip[3x]?|uv|uv tool|poetry) (install|add|i)( [\w@./=-]+)* holdfast(?![\w-])/g;
    const commands = pages.flatMap((page) => {
      const text = readFileSync(page, "utf8");
      return [...text.matchAll(runs), ...text.matchAll(installs)].map(([command]) => ({
        page,
        command,
      }));
    });
    expect(commands).toEqual([]);
  });

  test("no shell block has a comment, whose words zsh's prompt would take for arguments", () => {
    const blocks = [...pages, ...filesIn(".github").filter((path) => path.endsWith(".md"))].flatMap(
      (page) => codeBlocksOf(page).map((block) => ({ page, commands: commandsOf(block) })),
    );
    expect(blocks.filter(({ commands }) => commands !== "").length).toBeGreaterThan(20);
    const comments = blocks.flatMap(({ page, commands }) =>
      shellCommentsIn(commands).map((comment) => `${page}: ${comment}`),
    );
    expect(comments).toEqual([]);
  });

  test("the protocol page lists exactly the APIs that have a handler, with their versions", () => {
    const served = readdirSync("src/server/api/handlers")
      .filter((name) => /^\d+-/.test(name))
      .map(apiOfHandler)
      .toSorted((a, b) => a.key - b.key)
      .map(({ key, name, minVersion, maxVersion }) => [
        String(key),
        name,
        [...new Set([minVersion, maxVersion])].join("–"),
      ]);
    expect(documentedApis("supported")).toEqual(served);
  });
});

test("no example in a doc comment passes on an inconclusive report, which has no findings either", () => {
  const assertsNone = /^ *\*.*\.(findings|failures)\)\.(toEqual\(\[\]\)|toHaveLength\(0\))/m;
  const sources = filesIn("src").filter((path) => path.endsWith(".ts"));
  expect(sources.filter((path) => assertsNone.test(readFileSync(path, "utf8")))).toEqual([]);
});
