import { writeFileSync } from "node:fs";
import { type FieldApplication, idsInFile, observePipeline } from "./application.ts";
import { observeHttpService } from "./http-service.ts";
import { observeDatabase } from "./postgres.ts";

/** The output of an application that reads `orders`: its description in `holdfast.yaml`, and its truth. */
export interface Output {
  readonly description: Readonly<Record<string, unknown>>;
  readonly observe: FieldApplication["observe"];
}

const INPUT = { topic: ["orders:3"], feed: "topic:orders" };

export const TOPIC: Output = {
  description: { ...INPUT, topic: ["orders:3", "invoices:3"], expect: ["topic:invoices"] },
  observe: observePipeline,
};

export const FILE: Output = {
  description: { ...INPUT, expect: ["file:invoices.log"] },
  observe(folder) {
    const file = `${folder}/invoices.log`;
    writeFileSync(file, "");
    return {
      read: async (idsIn) => ({ accepted: await idsIn("orders"), arrived: idsInFile(file) }),
    };
  },
};

export const TABLE: Output = {
  description: {
    ...INPUT,
    reset: 'psql -c "create table orders (id bigint); create table inbox (id bigint primary key)"',
    dependency: ["DATABASE_URL"],
    expect: ['exec:psql -Atc "select id from orders"'],
  },
  observe: observeDatabase,
};

export const JDBC_TABLE: Output = {
  ...TABLE,
  description: { ...TABLE.description, dependency: ["JDBC_URL"] },
};

export const SERVICE: Output = {
  description: { ...INPUT, dependency: ["SERVICE_URL"], expect: ["file:service.log"] },
  observe: observeHttpService,
};
