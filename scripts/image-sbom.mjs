// node scripts/image-sbom.mjs VERSION: prints the software bill of materials of the Docker image, as CycloneDX.
// VERSION is that of Debian's package openjdk-25, from which the image's Java runtime is made.
import { Enums, Models } from "@cyclonedx/cyclonedx-library";
import { PackageURL } from "packageurl-js";
import JAR_LICENSES from "../docker/licenses/jars.json" with { type: "json" };
import { DEFAULT_KAFKA_VERSION } from "../src/kit/targets/kafka/distribution.ts";
import { KAFKA_JARS, KAFKA_TOOL_JARS } from "../src/kit/targets/kafka/jars.generated.ts";
import { identified, licenses, sbomText } from "./artifacts/sbom.mjs";

function jarComponent([path, sha256]) {
  const folders = path.split("/").slice(0, -1);
  const [name, version] = folders.slice(-2);
  const group = folders.slice(0, -2).join(".");
  const license = JAR_LICENSES[name];
  if (license === undefined) throw new Error(`Add ${name} to docker/licenses/jars.json`);
  const component = new Models.Component(Enums.ComponentType.Library, name, { group, version });
  component.hashes.set(Enums.HashAlgorithm["SHA-256"], sha256);
  component.licenses.add(licenses.makeFromString(license));
  return identified(component, new PackageURL("maven", group, name, version));
}

function javaComponent(version) {
  const name = "openjdk-25";
  const component = new Models.Component(Enums.ComponentType.Platform, name, { version });
  component.licenses.add(licenses.makeFromString("GPL-2.0-only WITH Classpath-exception-2.0"));
  return identified(component, new PackageURL("deb", "debian", name, version, { arch: "source" }));
}

const jars = Object.entries({ ...KAFKA_JARS[DEFAULT_KAFKA_VERSION], ...KAFKA_TOOL_JARS });
process.stdout.write(
  sbomText([javaComponent(process.argv[2]), ...jars.map((jar) => jarComponent(jar))]),
);
