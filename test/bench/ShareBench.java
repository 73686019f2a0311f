import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The workloads of share.ts. Prints a JSON array of durations in ms.
 *
 * <p>Arguments: BOOTSTRAP TOPIC, and then {@code first}, {@code latency COUNT} or {@code throughput CONSUMERS COUNT BYTES}
 */
public class ShareBench {
  static final Duration POLL = Duration.ofMillis(100);
  static final String GROUP = UUID.randomUUID().toString();
  static String bootstrap;
  static String topic;
  static KafkaProducer<byte[], byte[]> producer;

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    topic = args[1];
    try (var admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
      var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
      admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, GROUP), List.of(earliest))).all().get();
    }
    Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "linger.ms", 0, "batch.size", 262144);
    producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
    System.out.println(switch (args[2]) {
      case "first" -> List.of(first());
      case "latency" -> latencies(Integer.parseInt(args[3]));
      case "throughput" -> List.of(throughput(Integer.parseInt(args[3]), Integer.parseInt(args[4]), Integer.parseInt(args[5])));
      default -> throw new IllegalArgumentException(args[2]);
    });
    producer.close();
  }

  /** The time from subscribe() to a record that is already in the topic. */
  static double first() throws Exception {
    producer.send(probe(0)).get();
    try (var consumer = newConsumer()) {
      long start = System.nanoTime();
      consumer.subscribe(List.of(topic));
      next(consumer);
      return msSince(start);
    }
  }

  /** The time of each record from its send until the broker has confirmed its accept. */
  static List<Double> latencies(int count) {
    var times = new ArrayList<Double>();
    try (var consumer = newConsumer()) {
      consumer.subscribe(List.of(topic));
      while (times.size() < count) {
        long start = System.nanoTime();
        producer.send(probe(0));
        next(consumer);
        commit(consumer);
        times.add(msSince(start));
      }
    }
    return times;
  }

  /**
   * The time in which the consumers read and accept a backlog. They wait for it until each has received a probe, because
   * the first member would otherwise finish before the others have their assignments.
   */
  static double throughput(int consumerCount, int recordCount, int recordBytes) throws Exception {
    var joined = new CountDownLatch(consumerCount);
    var written = new CountDownLatch(1);
    var finished = new CountDownLatch(1);
    var remaining = new AtomicInteger(recordCount);
    var threads = Executors.newThreadPerTaskExecutor(Thread.ofPlatform().daemon().factory());
    var consumers = new ArrayList<Future<?>>();
    for (int index = 0; index < consumerCount; index++) {
      consumers.add(threads.submit(() -> {
        try (var consumer = newConsumer()) {
          consumer.subscribe(List.of(topic));
          next(consumer);
          commit(consumer);
          joined.countDown();
          written.await();
          // Each poll accepts the records of the one before it.
          while (remaining.get() > 0) {
            int count = 0;
            for (var record : consumer.poll(POLL)) if (record.value() != null) count++;
            if (count > 0 && remaining.addAndGet(-count) <= 0) {
              commit(consumer);
              finished.countDown();
            }
          }
          return null;
        } finally {
          joined.countDown();
          finished.countDown();
        }
      }));
    }
    int partitionCount = producer.partitionsFor(topic).size();
    for (int index = 0; !joined.await(20, TimeUnit.MILLISECONDS); index++) producer.send(probe(index % partitionCount));
    var value = new byte[recordBytes];
    for (int index = 0; index < recordCount; index++) producer.send(new ProducerRecord<>(topic, index % partitionCount, null, value));
    producer.flush();
    long start = System.nanoTime();
    written.countDown();
    finished.await();
    double durationMs = msSince(start);
    for (var consumer : consumers) consumer.get();
    return durationMs;
  }

  static ProducerRecord<byte[], byte[]> probe(int partition) {
    return new ProducerRecord<>(topic, partition, null, null);
  }

  static KafkaShareConsumer<byte[], byte[]> newConsumer() {
    Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", GROUP);
    return new KafkaShareConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
  }

  static void next(KafkaShareConsumer<byte[], byte[]> consumer) {
    while (consumer.poll(POLL).isEmpty()) {}
  }

  static void commit(KafkaShareConsumer<byte[], byte[]> consumer) {
    for (var error : consumer.commitSync().values()) if (error.isPresent()) throw error.get();
  }

  static double msSince(long startNanos) {
    return (System.nanoTime() - startNanos) / 1e6;
  }
}
