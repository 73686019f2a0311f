import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import ts from "typescript";

/** A call in the sources that modifies the disk, named as FaultyDisk's recorder names it. */
export interface SourceSite {
  /** File, function and operation, as in "segment.ts datasync datasync". */
  readonly id: string;
  readonly location: string;
}

const FILE_OPERATIONS = new Set(["writev", "datasync", "truncate"]);
const DISK_OPERATIONS = new Set(["rename", "remove", "mkdir", "syncDir"]);
/** Excludes the disk implementations. */
const DISKS = /^disk\//;

/**
 * Excludes code that only a multi-node quorum reaches. The Raft model tests run it on failing
 * disks.
 */
const QUORUM = /^(bootstrap\/|log\/snapshot-(file|store)\.ts$)/;

/**
 * Finds all calls in src/storage and src/raft that write, fsync, rename, create, truncate or
 * remove.
 */
export function findSourceSites(root: string): SourceSite[] {
  return ["src/storage", "src/raft"].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".ts") && !DISKS.test(name) && !QUORUM.test(name))
      .flatMap((name) => sitesOf(join(root, folder, name), basename(name))),
  );
}

function sitesOf(path: string, name: string): SourceSite[] {
  const source = ts.createSourceFile(
    path,
    readFileSync(path, "utf8"),
    ts.ScriptTarget.Latest,
    true,
  );
  const sites: SourceSite[] = [];
  const visit = (node: ts.Node): void => {
    const operation = ts.isCallExpression(node) ? operationOf(node) : null;
    if (operation !== null) {
      const { line } = source.getLineAndCharacterOfPosition(node.getStart());
      const id = `${name} ${functionAround(node)} ${operation}`;
      sites.push({ id, location: `${path}:${line + 1}` });
    }
    ts.forEachChild(node, visit);
  };
  visit(source);
  return sites;
}

/** Returns the modifying Disk or DiskFile operation that a call performs, or null if it is none. */
function operationOf(call: ts.CallExpression): string | null {
  if (!ts.isPropertyAccessExpression(call.expression)) return null;
  const method = call.expression.name.text;
  const receiver = call.expression.expression;
  const text = receiver.getText();
  // Also matches `must(this.#file, "…").datasync()`.
  if (FILE_OPERATIONS.has(method)) return /#?file\b/i.test(text) ? method : null;
  if (!/(^|[.#])disk$/.test(text)) return null;
  if (DISK_OPERATIONS.has(method)) return method;
  const mayCreate = method === "open" && /\bcreate\b/.test(call.arguments[1]?.getText() ?? "");
  return mayCreate ? "create" : null;
}

/**
 * Returns the name that V8 gives the enclosing function in a stack trace. Inline callbacks are
 * anonymous.
 */
function functionAround(node: ts.Node): string {
  for (let at = node.parent; !ts.isSourceFile(at); at = at.parent) {
    if (ts.isFunctionDeclaration(at) || ts.isMethodDeclaration(at)) return at.name?.getText() ?? "";
    if (ts.isConstructorDeclaration(at)) return "constructor";
    if (ts.isArrowFunction(at) || ts.isFunctionExpression(at)) {
      const { parent } = at;
      const isNamed = ts.isVariableDeclaration(parent) || ts.isPropertyAssignment(parent);
      return isNamed ? parent.name.getText() : "(anonymous)";
    }
  }
  return "(anonymous)";
}
