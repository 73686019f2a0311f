// Tells a directory of configuration from one of data by its contents. Servers mount both at paths such as /data.
import { readdirSync } from "node:fs";
import { join } from "node:path";

export const CONFIG_FILE =
  /\.(conf|cfg|cnf|crt|key|pem|ini|json|xml|ya?ml|toml|properties|proto|avsc|sql|sh|py|js|md)$/;

/** Returns the names of a directory's entries if it holds only configuration, and otherwise none. */
export function configEntriesOf(directory: string): string[] {
  try {
    const names = entriesOf(directory).map(({ name }) => name);
    // A program may as well keep its state in JSON files.
    return holdsOnlyConfig(directory) && !names.every((name) => name.endsWith(".json"))
      ? names
      : [];
  } catch {
    // Docker has yet to create it, or it belongs to a database's user.
    return [];
  }
}

function holdsOnlyConfig(directory: string): boolean {
  const entries = entriesOf(directory);
  return (
    entries.length > 0 &&
    entries.every((each) =>
      each.isDirectory()
        ? holdsOnlyConfig(join(directory, each.name))
        : CONFIG_FILE.test(each.name),
    )
  );
}

function entriesOf(directory: string) {
  return readdirSync(directory, { withFileTypes: true }).filter(
    ({ name }) => !name.startsWith("."),
  );
}
