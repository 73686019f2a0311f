import { expect, test } from "vitest";
import { APIS } from "../../../../../src/protocol/apis.ts";
import type { Fields } from "../../../../../src/protocol/codec/schema.ts";
import {
  BROKER_LISTS,
  brokersIn,
  withAddresses,
} from "../../../../../src/kit/wire/kafka/addresses.ts";

/** The paths of the structs that have a port. */
function addressPathsIn(fields: Fields, path: string): string[] {
  const nested = Object.entries(fields).flatMap(([name, field]) =>
    addressPathsIn((field.element ?? field).fields ?? {}, `${path}.${name}`),
  );
  return Object.keys(fields).some((name) => /^port$|Port$/.test(name)) ? [path, ...nested] : nested;
}

test("every address in a response that the proxy relays is replaced, except a controller's", () => {
  const inSchemas = Object.values(APIS).flatMap((api) =>
    addressPathsIn(api.response.fields, api.name),
  );
  const replaced = Array.from(BROKER_LISTS, ([api, { list }]) => `${api.name}.${list}`);
  const expected = [...replaced, "FindCoordinator", "DescribeQuorum.nodes.listeners"];
  expect(inSchemas.sort()).toEqual(expected.sort());
});

test.each([...BROKER_LISTS])("replaces the addresses of API %#", (api, { list, id }) => {
  expect(api.response.fields[list]?.element?.fields).toHaveProperty(id);
  const failed = { [id]: -1, host: "", port: -1 };
  const response = { [list]: [{ [id]: 7, host: "broker", port: 9092 }, failed] };
  expect(brokersIn(api, response)).toEqual([{ nodeId: 7, host: "broker", port: 9092 }]);
  expect(withAddresses(api, response, (nodeId) => ({ host: "proxy", port: nodeId }))).toEqual({
    [list]: [{ [id]: 7, host: "proxy", port: 7 }, failed],
  });
});
