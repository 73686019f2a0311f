// Builds the web console's pages from src/console/web into dist/console.
import { build } from "vite";

/** Vite would only warn, and the pages would then fail in the browser. */
const rejectNodeModules = {
  name: "reject-node-modules",
  enforce: "pre",
  resolveId(id, importer) {
    if (id.startsWith("node:"))
      throw new Error(`The console imports ${importer}, which needs ${id}. Remove that import.`);
  },
};

/** Resolves to the source files that the pages contain. */
export async function bundleConsole() {
  // With any other value, such as a test runner's, Vite writes the paths of the sources into the pages.
  process.env.NODE_ENV = "production";
  const { output } = await build({
    configFile: false,
    root: "src/console/web",
    base: "./",
    plugins: [rejectNodeModules],
    logLevel: "warn",
    build: {
      outDir: "../../../dist/console",
      emptyOutDir: true,
      // The Content Security Policy allows no data: URL.
      assetsInlineLimit: 0,
      modulePreload: false,
      reportCompressedSize: false,
      // On a busy machine, this check warns about the time that the build takes.
      rolldownOptions: { checks: { bundlerTimings: false } },
    },
  });
  return output.flatMap((file) => file.moduleIds ?? []);
}
