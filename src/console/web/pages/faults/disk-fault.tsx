import { useState } from "preact/hooks";
import { DISK_OPERATIONS, OPERATIONS_BY_FAULT } from "../../../../base/disk-operations.ts";
import type { DiskFailure } from "../../../../faults/model/disk-faults.ts";
import { Input, Select } from "../../components/field.tsx";
import { control } from "../../data/client.ts";
import { choiceOf, numberOf, optionalNumberOf, optionalTextOf } from "../../text/form.ts";
import type { FaultForm } from "./fault-form.ts";
import { NodeSelect } from "./node-select.tsx";

const KINDS = ["error", "delay", "shortWrite", "flipBit"] as const;
const KIND_TEXTS = {
  error: "Error",
  delay: "Delay",
  shortWrite: "Short write",
  flipBit: "Flipped bit",
};
const LAYERS = ["call", "device"] as const;
const LAYER_TEXTS = { call: "The broker's call", device: "The device, below the page cache" };

export const DISK_FAULT: FaultForm = {
  label: "Inject a disk fault",
  description:
    "Fails, delays or corrupts the file system calls of a node that match all given fields.",
  Fields: DiskFaultFields,
  submit(form) {
    const times = optionalNumberOf(form, "times");
    return control("injectDiskFault", {
      node: numberOf(form, "node"),
      fault: failureOf(form),
      operation: choiceOf(form, "operation", DISK_OPERATIONS),
      path: optionalTextOf(form, "path"),
      after: optionalNumberOf(form, "after"),
      at: choiceOf(form, "at", LAYERS),
      ...(times === undefined ? { sticky: true } : { times }),
    });
  },
};

function DiskFaultFields() {
  const [kind, setKind] = useState<DiskFailure["kind"]>(KINDS[0]);
  return (
    <>
      <NodeSelect label="Node" name="node" />
      <Select
        label="Fault"
        name="kind"
        choices={KINDS}
        textOf={(each) => KIND_TEXTS[each]}
        onChange={setKind}
      />
      {(kind === "error" || kind === "shortWrite") && (
        <Input
          label="Error code"
          name="code"
          placeholder={kind === "error" ? "EIO" : "ENOSPC"}
          suggestions={["EIO", "ENOSPC", "EROFS", "EMFILE"]}
        />
      )}
      {kind === "delay" && (
        <Input label="Delay (ms)" name="ms" type="number" initial={1000} isRequired />
      )}
      <Select label="Operation" name="operation" choices={["any", ...OPERATIONS_BY_FAULT[kind]]} />
      <Input label="Path" name="path" placeholder="Any" hint="A glob such as orders-0/*.log" />
      <Select label="Fails at" name="at" choices={LAYERS} textOf={(each) => LAYER_TEXTS[each]} />
      <Input label="Calls to skip first" name="after" type="number" placeholder="0" />
      <Input label="Times" name="times" type="number" placeholder="Until removed" />
    </>
  );
}

function failureOf(form: FormData): DiskFailure {
  const kind = choiceOf(form, "kind", KINDS) ?? KINDS[0];
  if (kind === "delay") return { kind, ms: numberOf(form, "ms") };
  return kind === "flipBit" ? { kind } : { kind, code: optionalTextOf(form, "code") };
}
