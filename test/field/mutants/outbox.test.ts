import { observePipeline } from "../support/application.ts";
import { describeMutants } from "../support/mutants.ts";
import { type Output, TOPIC } from "../support/outputs.ts";
import { startPostgres } from "../support/postgres.ts";

const OUTBOX: Output = {
  description: {
    ...TOPIC.description,
    reset: 'psql -c "create table outbox (id bigserial primary key, invoice text)"',
    dependency: ["DATABASE_URL"],
  },
  observe: async () => ({ ...observePipeline(), env: (await startPostgres()).env }),
};

describeMutants({
  file: "outbox.py",
  output: OUTBOX,
  mutants: {
    "delete-before-acknowledgement": { edits: { "producer.flush()": "producer.poll(0)" } },
    "rows-taken-by-delete": {
      edits: {
        "select id, invoice from outbox order by id": "delete from outbox returning id, invoice",
      },
    },
  },
});
