import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

volatile boolean isStopping;

void main() throws Exception {
  // SIGTERM lets the service finish its current work.
  var stopped = new Semaphore(0);
  Runtime.getRuntime().addShutdownHook(new Thread(() -> {
    isStopping = true;
    stopped.acquireUninterruptibly();
  }));
  try {
    serve(System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
  } finally {
    stopped.release();
  }
}

void serve(String brokers) throws Exception {
  Map<String, Object> checkout = Map.of(
      "bootstrap.servers", brokers,
      "client.id", "checkout",
      "transactional.id", "checkout-1");
  Map<String, Object> shipping = Map.of(
      "bootstrap.servers", brokers,
      "client.id", "shipping",
      "group.id", "shipping",
      "heartbeat.interval.ms", 1000,
      "isolation.level", "read_committed",
      "auto.offset.reset", "earliest");

  try (var producer = new KafkaProducer<>(checkout, new StringSerializer(), new StringSerializer());
      var consumer = new KafkaConsumer<>(shipping, new StringDeserializer(), new StringDeserializer())) {
    producer.initTransactions();
    consumer.subscribe(List.of("orders"));
    for (long id = System.currentTimeMillis(); !isStopping; id++) {
      boolean isCardDeclined = id % 10 == 0;
      producer.beginTransaction();
      producer.send(new ProducerRecord<>("orders", "order-" + id, isCardDeclined ? "declined" : "paid")).get();
      if (isCardDeclined) producer.abortTransaction();
      else producer.commitTransaction();

      for (var order : consumer.poll(Duration.ofMillis(100))) {
        if (order.value().equals("declined")) IO.println("Shipped the unpaid " + order.key());
      }
      Thread.sleep(100);
    }
  }
}
