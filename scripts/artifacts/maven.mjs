// A Maven file repository with dev.holdfast:holdfast-junit, and this platform's dev.holdfast:holdfast-engine.
//
// Only the engine's jar is specific to the platform, and it has a classifier. There is no maven-metadata.xml, which a
// fixed version does not need. So the repositories of several platforms can be merged by copying one over another.
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { cp, mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join, relative } from "node:path";
import { promisify } from "node:util";
import { BuildError } from "./build-error.mjs";

const PACKAGE = "packages/java";
const POM = await readFile(join(PACKAGE, "pom.xml"), "utf8");
const GROUP_ID = /<groupId>(.+?)</.exec(POM)[1];

export async function buildMavenRepository(context) {
  const { outputDirectory, version, platform } = context;
  const group = join(outputDirectory, "maven", ...GROUP_ID.split("."));
  const staging = await mkdtemp(join(tmpdir(), "holdfast-maven-"));
  try {
    const extension = await buildExtension(join(staging, "junit"), version, platform);
    const engine = await buildEngine(join(staging, "engine"), context);
    return [
      ...(await deploy(extension, join(group, "holdfast-junit", version))),
      ...(await deploy(engine, join(group, "holdfast-engine", version))),
    ];
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

/** Builds a copy of the package, so that no class of an earlier build gets into the jar. */
async function buildExtension(directory, version, platform) {
  const pom = POM.replace(/\$\{revision\}/, version);
  await cp(join(PACKAGE, "src/main"), join(directory, "src/main"), { recursive: true });
  await cp("LICENSE", join(directory, "src/main/resources/META-INF/LICENSE"));
  const name = `holdfast-junit-${version}`;
  await writeFile(join(directory, `${name}.pom`), pom);
  // The platform's profile is off, because it depends on the engine's jar, which is in no repository yet.
  const flags = ["--batch-mode", "--quiet", `--file=${name}.pom`, `-P!${platform}`];
  await runTool("mvn", [...flags, "-Dmaven.test.skip", "package"], directory);
  const jars = ["", "-sources", "-javadoc"].map((suffix) => `target/${name}${suffix}.jar`);
  return [`${name}.pom`, ...jars].map((file) => join(directory, file));
}

/** Packs the engine directory in the layout that Engine.java reads. */
async function buildEngine(directory, { engineDirectory, version, platform }) {
  const resources = join(directory, "dev/holdfast/engine", version, platform);
  await cp(engineDirectory, join(resources, "files"), { recursive: true });
  await writeFile(join(resources, "index.txt"), await indexOf(engineDirectory));
  const pom = join(directory, `holdfast-engine-${version}.pom`);
  await writeFile(pom, enginePom(version));
  const jar = join(directory, `holdfast-engine-${version}-${platform}.jar`);
  const { JAVA_HOME = "" } = process.env;
  const tool = JAVA_HOME === "" ? "jar" : join(JAVA_HOME, "bin/jar");
  await runTool(tool, ["--create", `--file=${jar}`, "dev"], directory);
  return [pom, jar];
}

/** Returns a hash of all names, modes and contents, which is the key in the user's cache, and then a line per file. */
async function indexOf(directory) {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const files = entries.filter((each) => each.isFile());
  const hash = createHash("sha256");
  const lines = [];
  for (const file of files.map(({ parentPath, name }) => join(parentPath, name)).toSorted()) {
    const { mode, size } = await stat(file);
    const line = `${mode & 0o100 ? "rwxr-xr-x" : "rw-r--r--"} ${relative(directory, file)}\n`;
    hash.update(`${size} ${line}`).update(await readFile(file));
    lines.push(line);
  }
  return `${hash.digest("hex").slice(0, 16)}\n${lines.join("")}`;
}

function enginePom(version) {
  return `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>${GROUP_ID}</groupId>
  <artifactId>holdfast-engine</artifactId>
  <version>${version}</version>
  <packaging>pom</packaging>
  <name>Holdfast engine</name>
  <description>The holdfast command with its Node runtime, in one jar per platform</description>
  <licenses>
    <license>
      <name>Apache-2.0</name>
      <url>https://www.apache.org/licenses/LICENSE-2.0</url>
      <comments>Each jar has the licenses of the bundled software.</comments>
    </license>
  </licenses>
</project>
`;
}

/** Copies files into the repository, each with the checksum that Maven verifies. Returns the paths of the copies. */
async function deploy(files, directory) {
  await mkdir(directory, { recursive: true });
  return Promise.all(
    files.map(async (file) => {
      const path = join(directory, basename(file));
      const contents = await readFile(file);
      await writeFile(path, contents);
      await writeFile(`${path}.sha1`, createHash("sha1").update(contents).digest("hex"));
      return path;
    }),
  );
}

async function runTool(command, args, cwd) {
  try {
    await promisify(execFile)(command, args, { cwd });
  } catch (error) {
    if (error.code !== "ENOENT") {
      throw new BuildError(`${command} failed:\n${error.stdout}${error.stderr}`);
    }
    throw new BuildError(
      `The Maven artifact needs Maven 3.10 and JDK 25 or later, but ${command} is missing; install them, ` +
        "or name only the other artifacts, as in `npm run artifacts -- archive`.",
    );
  }
}
