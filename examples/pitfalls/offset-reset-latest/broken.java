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
  Map<String, Object> checkout = Map.of("bootstrap.servers", brokers, "client.id", "checkout");
  Map<String, Object> shipping = Map.of(
      "bootstrap.servers", brokers,
      "client.id", "shipping",
      "group.id", "shipping",
      "heartbeat.interval.ms", 1000,
      "auto.commit.interval.ms", 1000,
      "auto.offset.reset", "latest");

  try (var producer = new KafkaProducer<>(checkout, new StringSerializer(), new StringSerializer());
      var consumer = new KafkaConsumer<>(shipping, new StringDeserializer(), new StringDeserializer())) {
    // Ten orders arrive before the shipping service subscribes.
    long placed = System.currentTimeMillis() * 1000;
    for (int count = 0; count < 10; count++) placeOrder(producer, ++placed);

    consumer.subscribe(List.of("orders"));
    long shipped = 0;
    while (!isStopping || shipped < placed) {
      if (!isStopping) placeOrder(producer, ++placed);
      for (var order : consumer.poll(Duration.ofMillis(100))) {
        shipped = Long.parseLong(order.value());
        append("shipped.log", shipped);
      }
      Thread.sleep(100);
    }
  }
}

void placeOrder(KafkaProducer<String, String> producer, long id) throws Exception {
  producer.send(new ProducerRecord<>("orders", Long.toString(id))).get();
  append("accepted.log", id);
}

void append(String file, long id) throws Exception {
  try (var log = new FileWriter(file, true)) {
    log.write(id + "\n");
  }
}
