import { expect, test } from "vitest";
import { sinkNamesOf } from "../../../../../src/run/application/delivery/sinks/names.ts";

test.for([
  ["topic:invoices", "topic:invoices"],
  ["webhook:CARRIER_URL", "webhook:CARRIER_URL"],
  ['exec:psql -Atc "select id from orders"', "table:orders"],
  [`exec:psql "postgres://app:pw@db" -c 'SELECT *\nFROM shop."Orders";'`, "table:shop.Orders"],
  ['exec:docker compose exec db psql -c "select extract(day from at), id from log"', "table:log"],
  ['exec:psql -c "select id from (select id from a) b"', "exec:psql"],
  ["exec:PGPASSWORD='open sesame' PGUSER=app /usr/bin/psql -Atf ids.sql", "exec:psql"],
  ['exec:redis-cli -u "$REDIS_URL" lrange orders 0 -1', "exec:redis-cli"],
  ["exec:node /srv/app/store.js list all orders", "exec:node store.js list"],
  ["exec:curl http://api/token123", "exec:curl"],
  ['exec:"$LIST" orders', "exec"],
  ["file:/var/out/orders-{job}.log", "file:orders-{job}.log"],
  [String.raw`stdout:saved (\d+)`, "stdout"],
  ["http://app:pw@localhost:{port}/orders?key=a@b", "http://localhost:{port}/orders"],
  ["{search}/orders/_search?size=10000", "{search}/orders/_search"],
] as const)("%s is named %s", ([option, name]) => {
  expect(sinkNamesOf({ expect: [option] })).toEqual([name]);
});

test("sinks that would share a name are numbered", () => {
  const options = {
    expect: ["file:a/out", "stdout:x", "file:b/out"],
    orExpect: ["stdout:y", "file:c/out"],
  };
  expect(sinkNamesOf(options)).toEqual([
    "file:out",
    "stdout",
    "file:out (2)",
    "stdout (2)",
    "file:out (3)",
  ]);
});
