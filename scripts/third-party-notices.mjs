// Collects the licenses of the bundled packages, which must accompany every copy of their code.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The folders of the bundled packages, as JSON. The bundle script writes it last, and the SBOM is made from it. */
export const BUNDLED_PACKAGES_FILE = "dist/bundled-packages.json";

/** Returns the folders of the packages that contain the given source files. */
export function packageFoldersOf(files) {
  const folders = files.flatMap(
    (file) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? [],
  );
  return [...new Set(folders)].sort();
}

/** Returns the text of the notices file for the packages in the given folders. */
export function thirdPartyNotices(folders) {
  const notices = new Set(folders.map(noticeOf));
  const introduction = "Holdfast's bundles contain code from the following packages.";
  return `${[introduction, ...[...notices].sort()].join(`\n\n${"-".repeat(80)}\n\n`)}\n`;
}

function noticeOf(folder) {
  const read = (name) => readFileSync(join(folder, name), "utf8").trim();
  const { name, version, license, author } = JSON.parse(read("package.json"));
  const texts = readdirSync(folder)
    .filter((file) => /^(licen[cs]e|notice)/i.test(file))
    .map(read);
  if (texts.length === 0) {
    texts.push(`By ${author?.name ?? author}. The package has no license file.`);
  }
  return [`${name} ${version} (${license})`, ...texts].join("\n\n");
}
