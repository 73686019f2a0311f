import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RecordDeserializationException;
import org.apache.kafka.common.errors.SerializationException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Copies each order to the topic `invoices`, in a transaction with its offset. It aborts after an error, and exits if
 * that fails too. Each callback and exception of the consumer and the producer becomes a line of events.log.
 */
public class Probe implements ConsumerRebalanceListener {
  private static final long BACKOFF_MS = 200;

  private final PrintStream events = new PrintStream(new FileOutputStream("events.log", true));
  private final KafkaConsumer<String, String> consumer;
  private final KafkaProducer<String, String> producer;

  private Probe(String brokers) throws IOException {
    consumer = new KafkaConsumer<>(
        Map.of(
            "bootstrap.servers", brokers,
            "group.id", "probe",
            "enable.auto.commit", false,
            "auto.offset.reset", "earliest",
            "isolation.level", "read_committed",
            "metadata.max.age.ms", 5_000),
        new StringDeserializer(),
        (topic, bytes) -> parse(bytes));
    // The delivery timeout is shorter than a run's outage. The default of two minutes is not.
    producer = new KafkaProducer<>(
        Map.of(
            "bootstrap.servers", brokers,
            "transactional.id", "probe",
            "request.timeout.ms", 10_000,
            "delivery.timeout.ms", 20_000),
        new StringSerializer(),
        new StringSerializer());
  }

  public static void main(String[] args) throws Exception {
    new Probe(System.getenv("KAFKA_BROKERS")).run();
  }

  private void run() throws InterruptedException {
    log("start");
    var closed = new CompletableFuture<Void>();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      consumer.wakeup();
      closed.join();
    }));
    try (consumer; producer) {
      finish("initTransactions", producer::initTransactions);
      consumer.subscribe(List.of("orders"), this);
      while (true) poll();
    } catch (WakeupException stopped) {
      log("exit", stopped);
    } finally {
      closed.complete(null);
    }
  }

  private void poll() throws InterruptedException {
    try {
      var records = consumer.poll(Duration.ofSeconds(1));
      if (!records.isEmpty()) copy(records);
    } catch (RecordDeserializationException invalid) {
      log("poll", invalid);
      consumer.seek(invalid.topicPartition(), invalid.offset() + 1);
    } catch (KafkaException error) {
      log("poll", error);
      throw error;
    }
  }

  private void copy(ConsumerRecords<String, String> records) throws InterruptedException {
    // Each transaction names all partitions. If a failed write ends sendOffsetsToTransaction, the client 4.4.0 keeps
    // those offsets as pending, and repeats the request of a later call that lacks their partitions until it is fenced.
    var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
    for (var partition : consumer.assignment())
      offsets.put(partition, new OffsetAndMetadata(consumer.position(partition)));
    try {
      call("beginTransaction", producer::beginTransaction);
      for (var order : records) {
        if (order.value() == null) log("value null");
        else call("send", () -> send(new ProducerRecord<>("invoices", order.key(), order.value())));
      }
      call("flush", producer::flush);
      var group = consumer.groupMetadata();
      call("sendOffsetsToTransaction", () -> producer.sendOffsetsToTransaction(offsets, group));
      finish("commitTransaction", producer::commitTransaction);
    } catch (KafkaException error) {
      finish("abortTransaction", producer::abortTransaction);
      log("aborted");
      for (var partition : records.partitions())
        consumer.seek(partition, records.records(partition).get(0).offset());
      Thread.sleep(BACKOFF_MS);
    }
  }

  private void send(ProducerRecord<String, String> invoice) {
    producer.send(invoice, (metadata, error) -> {
      if (error != null) log("onCompletion", error);
    });
  }

  /** Makes a call of the producer, and logs its exception before that is thrown on. */
  private void call(String name, Runnable call) {
    try {
      call.run();
    } catch (RuntimeException error) {
      log(name, error);
      throw error;
    }
  }

  /** Repeats a call for as long as it times out, because the producer accepts no other call until then. */
  private void finish(String name, Runnable call) {
    while (true) {
      try {
        call(name, call);
        return;
      } catch (TimeoutException pending) {
        log("repeating " + name);
      }
    }
  }

  private static String parse(byte[] bytes) {
    var text = new String(bytes, StandardCharsets.UTF_8);
    if (!text.matches("\\{\"id\":\\d+}\\s*")) throw new SerializationException("The value is no order");
    return text;
  }

  @Override
  public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
    log("onPartitionsAssigned " + partitions);
  }

  @Override
  public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
    log("onPartitionsRevoked " + partitions);
  }

  @Override
  public void onPartitionsLost(Collection<TopicPartition> partitions) {
    log("onPartitionsLost " + partitions);
  }

  private void log(String source, Throwable error) {
    var line = new StringBuilder(source);
    for (var each = error; each != null; each = each.getCause())
      line.append(each == error ? " " : " < ").append(each.getClass().getSimpleName() + " " + each.getMessage());
    log(line.toString());
  }

  private void log(String line) {
    events.print(System.currentTimeMillis() + " " + line.replace('\n', ' ') + "\n");
  }
}
