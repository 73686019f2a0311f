import { expect, test } from "vitest";
import {
  type DeliveryOptions,
  deliverySpecOf,
} from "../../../../../src/run/application/delivery/spec.ts";

const feed = "topic:in";

test.each<[DeliveryOptions, string]>([
  [
    { feed: "orders" },
    'Unknown --feed "orders". Use topic:NAME, an HTTP URL, file:PATH, stdin or tcp:PORT.',
  ],
  [{ feed: "stdin:1" }, "Unknown --feed"],
  [{ feed: "topic:a b" }, "Topic name is invalid"],
  [{ feed: "tcp:65536" }, "from 1 to 65535"],
  [{ feed: "file:" }, "Use file:PATH"],
  [{ feed: "http:8080" }, "Use a URL such as"],
  [{ feed, expect: ["stdin"] }, "Unknown --expect"],
  [{ feed, expect: ["stdout:done (?:x)"] }, "has no group"],
  [{ feed, expect: ["stdout:("] }, "Invalid regular expression"],
  [{ feed, expect: [feed] }, "also the source"],
  [{ feed, expect: ["file:a", "file:./a"] }, "given twice"],
  [{ feed, expect: ["file:a"], orExpect: ["file:a"] }, '--or-expect "file:a" is given twice'],
  [{ feed, orExpect: ["file:a"] }, "Add --expect"],
  [{ feed, value: "{}" }, "has no {id}"],
  [{ feed, rate: 0 }, "above 0"],
  [{ feed, accepted: "file:a" }, "exclude each other"],
  [{ feed: "stdin", key: "{id}" }, "--key needs topic:NAME"],
  [{ feed: "stdin", value: "a\n{id}" }, "line break"],
  [{ feed: "http://localhost", headers: { "a b": "c" } }, "not a valid HTTP header"],
  [{ rate: 5 }, "Add --feed"],
  [{ expect: [feed] }, "--expect needs the ids"],
  [{ accepted: "file:a" }, "Add --expect"],
])("rejects %j", (options, message) => {
  expect(() => deliverySpecOf(options)).toThrow(
    expect.objectContaining({ code: "INVALID_ARGUMENT" }),
  );
  expect(() => deliverySpecOf(options)).toThrow(message);
});

test.each<DeliveryOptions>([
  { feed, key: "constant" },
  { feed, key: "{id}", value: "constant" },
  { feed: "http://localhost/orders/{id}", value: "" },
  { feed: "https://localhost/orders", expect: ["https://localhost/orders"] },
])("accepts %j", (options) => {
  expect(deliverySpecOf(options).feed?.name).toBe(options.feed);
});
