import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The group member of members.ts, with Kafka's Java client. Arguments: BOOTSTRAP GROUP PROTOCOL [OUTPUT_TOPIC] */
public class Member {
  public static void main(String[] args) throws Exception {
    String bootstrap = args[0], group = args[1], output = args.length > 3 ? args[3] : null;
    try (var producer = output == null ? null : newProducer(bootstrap, group + "-java");
        var consumer = newConsumer(bootstrap, group, args[2], output == null)) {
      consumer.subscribe(List.of(group));
      while (System.in.available() == 0) {
        var records = consumer.poll(Duration.ofMillis(100));
        if (records.isEmpty() || (output != null && !copy(records, consumer, producer, output))) continue;
        for (var record : records) System.out.println(record.value());
      }
    }
  }

  /** Copies records in one transaction. If the group rejects their offsets, aborts, rewinds and returns false. */
  static boolean copy(
      ConsumerRecords<String, String> records,
      KafkaConsumer<String, String> consumer,
      KafkaProducer<String, String> producer,
      String output) {
    producer.beginTransaction();
    for (var record : records) producer.send(new ProducerRecord<>(output, record.value()));
    try {
      producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
    } catch (CommitFailedException rejected) {
      producer.abortTransaction();
      for (var partition : records.partitions()) {
        if (consumer.assignment().contains(partition)) consumer.seek(partition, records.records(partition).get(0).offset());
      }
      return false;
    }
    producer.commitTransaction();
    return true;
  }

  static KafkaProducer<String, String> newProducer(String bootstrap, String transactionalId) {
    Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "transactional.id", transactionalId);
    var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    return producer;
  }

  static KafkaConsumer<String, String> newConsumer(String bootstrap, String group, String protocol, boolean commits) {
    var config = new HashMap<String, Object>(Map.of(
        "bootstrap.servers", bootstrap, "group.id", group, "isolation.level", "read_committed",
        "enable.auto.commit", commits, "auto.offset.reset", "earliest"));
    if (protocol.equals("consumer")) {
      config.put("group.protocol", "consumer");
    } else {
      var assignor = protocol.equals("range") ? RangeAssignor.class : CooperativeStickyAssignor.class;
      config.putAll(Map.of("partition.assignment.strategy", assignor.getName(), "heartbeat.interval.ms", 200));
    }
    return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
  }
}
