import static org.apache.kafka.clients.consumer.AcknowledgeType.ACCEPT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.REJECT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RENEW;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.ShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A queue worker: takes jobs from a share group, and posts each to an HTTP service. */
public class Worker {
  static final long RETRY_MS = 500;
  static final ObjectMapper JSON = new ObjectMapper();
  static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  static volatile boolean isRunning = true;

  public static void main(String[] args) throws InterruptedException {
    var closed = new CompletableFuture<Void>();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      isRunning = false;
      closed.join();
    }));
    Map<String, Object> config = Map.of(
        "bootstrap.servers", System.getenv("KAFKA_BROKERS"),
        "group.id", "workers",
        "share.acknowledgement.mode", "explicit",
        "share.acquire.mode", "record_limit",
        "max.poll.records", 10);
    try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("jobs"));
      while (isRunning) {
        var records = consumer.poll(Duration.ofMillis(500));
        if (records.isEmpty()) continue;
        processBatch(consumer, records);
        commit(consumer);
      }
    } finally {
      closed.complete(null);
    }
  }

  /** After a failure, renews the locks of the rest of the batch. The next poll returns those records without a new delivery. */
  static void processBatch(ShareConsumer<String, String> consumer, ConsumerRecords<String, String> records)
      throws InterruptedException {
    var type = ACCEPT;
    for (var record : records) {
      if (type != RENEW) type = process(record);
      consumer.acknowledge(record, type);
    }
  }

  /** Makes one attempt to store a job, and returns how to acknowledge its record. */
  static AcknowledgeType process(ConsumerRecord<String, String> record) throws InterruptedException {
    var id = idOf(record.value());
    if (id.isEmpty()) {
      System.out.printf("Rejecting the invalid record %d@%d%n", record.partition(), record.offset());
      return REJECT;
    }
    try {
      store(id.getAsLong());
      return ACCEPT;
    } catch (IOException error) {
      System.out.printf("Failed to store job %d: %s%n", id.getAsLong(), error);
      Thread.sleep(RETRY_MS);
      return RENEW;
    }
  }

  static OptionalLong idOf(String value) {
    if (value == null) return OptionalLong.empty();
    try {
      var id = JSON.readTree(value).path("id");
      return id.isIntegralNumber() ? OptionalLong.of(id.longValue()) : OptionalLong.empty();
    } catch (IOException error) {
      return OptionalLong.empty();
    }
  }

  static void store(long id) throws IOException, InterruptedException {
    var request = HttpRequest.newBuilder(URI.create(System.getenv("SERVICE_URL")))
        .timeout(Duration.ofSeconds(5))
        .header("Content-Type", "application/json")
        .header("Idempotency-Key", Long.toString(id))
        .POST(HttpRequest.BodyPublishers.ofString("{\"id\":" + id + "}"));
    int status = HTTP.send(request.build(), HttpResponse.BodyHandlers.discarding()).statusCode();
    if (status >= 300) throw new IOException("The service responded with " + status);
  }

  static void commit(ShareConsumer<String, String> consumer) {
    consumer.commitSync(Duration.ofSeconds(10)).forEach((partition, error) -> error.ifPresent(cause ->
        System.out.printf("Failed to acknowledge records of %s, which will be delivered again: %s%n", partition, cause)));
  }
}
