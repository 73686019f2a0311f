// Collects the licenses of the bundled packages, which must accompany every copy of their code.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";

/** The folders of the bundled packages, as JSON. The bundle script writes it last, and the SBOM is made from it. */
export const BUNDLED_PACKAGES_FILE = "dist/bundled-packages.json";

/**
 * The license texts that packages lack, in a folder for each package's name. With protobufjs come
 * Google's .proto files (see generate-built-in-protos.mjs).
 */
const MISSING_TEXTS = join(import.meta.dirname, "licenses");

/** Returns the folders of the packages that contain the given source files. */
export function packageFoldersOf(files) {
  const folders = files.flatMap(
    (file) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? [],
  );
  return [...new Set(folders)].sort();
}

/** Returns the text of the notices file for the bundled packages in the given folders. */
export function thirdPartyNotices(folders) {
  const notices = new Set(folders.map(noticeOf));
  const introduction = "Holdfast contains code from the following packages.";
  return `${[introduction, ...[...notices].sort()].join(`\n\n${"-".repeat(80)}\n\n`)}\n`;
}

function noticeOf(folder) {
  const { name, version, license, author } = JSON.parse(read(join(folder, "package.json")));
  const texts = [
    ...filesIn(folder).filter((file) => /^(licen[cs]e|notice)/i.test(basename(file))),
    ...filesIn(join(MISSING_TEXTS, name)),
  ].map(read);
  if (texts.length === 0) {
    texts.push(`By ${author?.name ?? author}. The package has no license file.`);
  }
  return [`${name} ${version} (${license})`, ...texts].join("\n\n");
}

function filesIn(folder) {
  return existsSync(folder) ? readdirSync(folder).map((name) => join(folder, name)) : [];
}

function read(path) {
  return readFileSync(path, "utf8").trim();
}
