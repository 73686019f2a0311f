// The names that follow from an operation's name. The library and the console's pages load this file, so it
// imports only types.
import type { ClusterFault } from "../../../faults/model/faults.ts";
import type { OperationName } from "./operations.ts";

/** Converts the name of an operation or of its input to the CLI's form, such as `power-off` for `powerOff`. */
export function kebabCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** Returns an operation's path in the control API, such as `/v1/power-off` for `powerOff`. */
export function pathOf(name: OperationName): string {
  return `/v1/${kebabCase(name)}`;
}

/** Returns the operation that injects a fault, such as `powerOff` for `power-off`. */
export function operationOf(kind: ClusterFault["kind"]): OperationName {
  if (kind === "disk-fault") return "injectDiskFault";
  // test/unit/kit/control/api/operations.test.ts checks that each of these operations exists.
  return kind.replace(/-(.)/g, (_match, letter: string) => letter.toUpperCase()) as OperationName;
}
