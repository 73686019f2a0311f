// A NestJS microservice that stores each order in PostgreSQL. It calls the decorators as functions, so it needs no compiler.
require("reflect-metadata");
const { Controller, Module } = require("@nestjs/common");
const { NestFactory } = require("@nestjs/core");
const { EventPattern, KafkaRetriableException, Transport } = require("@nestjs/microservices");
const { Pool } = require("pg");
const { first } = require("rxjs");

const pool = new Pool({
  connectionString: process.env.DATABASE_URL,
  connectionTimeoutMillis: 5000,
  query_timeout: 5000,
});
pool.on("error", (error) => console.error(`An idle database connection failed: ${error.message}`));

class OrdersController {
  async store(order) {
    try {
      await pool.query("insert into orders (id) values ($1)", [order.id]);
    } catch (error) {
      throw new KafkaRetriableException(error.message);
    }
  }
}
const { prototype } = OrdersController;
EventPattern("orders")(prototype, "store", Object.getOwnPropertyDescriptor(prototype, "store"));
Controller()(OrdersController);

class AppModule {}
Module({ controllers: [OrdersController] })(AppModule);

async function main() {
  const app = await NestFactory.createMicroservice(AppModule, {
    transport: Transport.KAFKA,
    options: {
      client: { brokers: process.env.KAFKA_BROKERS.split(",") },
      consumer: { groupId: "warehouse" },
      subscribe: { fromBeginning: true },
    },
  });
  app.enableShutdownHooks();
  // KafkaJS does not restart a consumer after an error that it cannot retry. The process then exits, for its supervisor to restart it.
  app.status.pipe(first()).subscribe(() => {
    const [, consumer] = app.unwrap();
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      if (!payload.restart) process.exit(1);
    });
  });
  await app.listen();
}

void main();
