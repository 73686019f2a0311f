// Run by `npm version X`, after it has changed package.json. Builds read the version from
// package.json. This script updates the text that users copy, and dates the release in the changelog.
import { readFileSync, writeFileSync } from "node:fs";

const FILES_THAT_SHOW_THE_VERSION = [
  "docs/testing/ci.md",
  "docs/testing/start-java.md",
  "examples/spring-junit/pom.xml",
];

const { npm_old_version: previous, npm_new_version: version } = process.env;
if (previous === undefined)
  throw new Error("No new version is set. Set it as RELEASING.md describes.");

const previousVersion = new RegExp(`(?<![\\d.])${previous.replaceAll(".", "\\.")}(?!\\d)`, "g");
for (const file of FILES_THAT_SHOW_THE_VERSION) replaceIn(file, previousVersion, version);

const today = new Date().toISOString().slice(0, 10);
// The changelog may have this version already. Its heading is then replaced, so that it never has two.
const heading = `## [${version}]`;
replaceIn("CHANGELOG.md", /^## \[.*\n\n/gm, (line) => (line.startsWith(heading) ? "" : line));
replaceIn("CHANGELOG.md", "## [Unreleased]", `$&\n\n${heading} - ${today}`);

function replaceIn(file, pattern, replacement) {
  writeFileSync(file, readFileSync(file, "utf8").replace(pattern, replacement));
}
