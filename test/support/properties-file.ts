import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { propertiesText } from "../../src/kit/control/api/client-config.ts";

/** Writes a Java properties file that is removed when the test ends, and returns its path. */
export function propertiesFile(
  properties: Readonly<Record<string, string>>,
  onFinished = onTestFinished,
): string {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-properties-"));
  onFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "client.properties");
  writeFileSync(path, propertiesText(properties));
  return path;
}
