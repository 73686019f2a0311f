// npm run generate: writes docs/reference/api.md from the doc comments of the public API.
// With --check it writes nothing, and fails if the page is out of date.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Application, ReflectionGroup } from "typedoc";

const PAGE = "docs/reference/api.md";
const HEADER = `# API reference

<!-- Generated from the doc comments by \`npm run generate\`. Do not edit. -->

Everything that \`holdfast-kafka\` exports. For an introduction, see [the testing guide](../testing/clusters.md).
Only [some names are stable](stability.md#node).

`;

/** The sections and headings that only repeat a signature. */
const REDUNDANT_SECTION =
  /^#+ (Parameters|Returns|Overrides|Inherited from)\n\n([^#*\n].*\n+)*|^#+ Get Signature\n\n/gm;

const markdown = await render();
const page = `${HEADER}${markdown.replaceAll(REDUNDANT_SECTION, "").trimEnd()}\n`;
if (!process.argv.includes("--check")) {
  writeFileSync(PAGE, page);
} else if (readFileSync(PAGE, "utf8") !== page) {
  console.error(`${PAGE} is out of date. Run: npm run generate`);
  process.exitCode = 1;
}

async function render() {
  const out = mkdtempSync(join(tmpdir(), "holdfast-api-"));
  try {
    const application = await Application.bootstrapWithPlugins({
      // The shipped declarations, which are a small fraction of the sources.
      entryPoints: ["dist/lib/index.d.cts"],
      tsconfig: "scripts/tsconfig.api.json",
      plugin: ["typedoc-plugin-markdown"],
      out,
      logLevel: "Warn",
      readme: "none",
      router: "module",
      disableSources: true,
      excludeExternals: true,
      groupOrder: ["Functions", "Classes", "Interfaces", "Type Aliases", "*"],
      sort: ["source-order"],
      hidePageHeader: true,
      hidePageTitle: true,
      useCodeBlocks: true,
      expandObjects: true,
      expandParameters: true,
      parametersFormat: "table",
      interfacePropertiesFormat: "table",
      classPropertiesFormat: "table",
      typeDeclarationFormat: "table",
      tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true },
    });
    const project = await application.convert();
    if (project === undefined) throw new Error("TypeDoc failed; see its errors above");
    moveToFirstSection(project, "Starting a cluster", ["startCluster", "ClusterOptions"]);
    await application.generateOutputs(project);
    return (
      readFileSync(join(out, "README.md"), "utf8")
        .replaceAll("__namedParameters", "options")
        // TypeDoc numbers this anchor because of `Cluster.node`, but GitHub does not.
        .replaceAll("#clusternode-1", "#clusternode")
    );
  } finally {
    rmSync(out, { recursive: true });
  }
}

/** Takes the named exports out of the sections of their kinds, and begins the page with them. */
function moveToFirstSection(project, title, names) {
  const first = new ReflectionGroup(title, project);
  first.children = names.map((name) => project.getChildByName(name));
  for (const group of project.groups) {
    group.children = group.children.filter((child) => !first.children.includes(child));
  }
  project.groups.unshift(first);
}
