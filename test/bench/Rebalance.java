import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * BOOTSTRAP TOPIC PARTITIONS MEMBERS HEARTBEAT_MS LEAVES: closes one consumer of a stable KIP-848 group, LEAVES times.
 *
 * <p>Prints a JSON line with the time until the other consumers own all partitions, and until the group is also Stable.
 */
public class Rebalance {
  /** Longer than group.consumer.assignment.interval.ms, so that the last assignment does not delay the next. */
  static final int QUIET_MS = 1_100;
  static final int TIMEOUT_MS = 60_000;
  static final Map<TopicPartition, Member> owners = new ConcurrentHashMap<>();
  static String bootstrap;
  /** Also the group id. */
  static String topic;

  static class Member extends Thread implements ConsumerRebalanceListener {
    final KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(
        Map.of("bootstrap.servers", bootstrap, "group.id", topic, "group.protocol", "consumer",
            "enable.auto.commit", false, "enable.metrics.push", false),
        new ByteArrayDeserializer(), new ByteArrayDeserializer());

    public void run() {
      consumer.subscribe(List.of(topic), this);
      try {
        while (true) consumer.poll(Duration.ofMillis(100));
      } catch (WakeupException leave) {
        consumer.close();
      }
    }

    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
      for (var partition : partitions) owners.put(partition, this);
    }

    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
      for (var partition : partitions) owners.remove(partition, this);
    }
  }

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    topic = args[1];
    int partitionCount = Integer.parseInt(args[2]);
    int memberCount = Integer.parseInt(args[3]);
    int heartbeatMs = Integer.parseInt(args[4]);
    var admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
    var interval = new AlterConfigOp(new ConfigEntry("consumer.heartbeat.interval.ms", args[4]), AlterConfigOp.OpType.SET);
    admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, topic), List.of(interval))).all().get();

    var members = new ArrayDeque<Member>();
    var random = new Random(1);
    for (int leaves = Integer.parseInt(args[5]); leaves > 0; leaves--) {
      while (members.size() < memberCount) {
        var member = new Member();
        member.setDaemon(true);
        member.start();
        members.add(member);
        // Spread the heartbeats over the interval, as in a group that has run for a while.
        Thread.sleep(heartbeatMs / memberCount);
      }
      await(() -> owners.size() == partitionCount && owners.containsValue(members.getLast()) && isStable(admin, memberCount));
      Thread.sleep(QUIET_MS + random.nextInt(500));

      var leaving = members.remove();
      long start = System.nanoTime();
      leaving.consumer.wakeup();
      await(() -> !owners.containsValue(leaving) && owners.size() == partitionCount);
      double ownedMs = msSince(start);
      await(() -> isStable(admin, memberCount - 1));
      System.out.printf(Locale.ROOT, "{\"members\": %d, \"count\": %d, \"heartbeat_ms\": %d, \"owned_ms\": %.0f, \"stable_ms\": %.0f}%n",
          memberCount, partitionCount, heartbeatMs, ownedMs, msSince(start));
    }
    System.exit(0);
  }

  static boolean isStable(Admin admin, int memberCount) throws Exception {
    var group = admin.describeConsumerGroups(List.of(topic)).all().get().get(topic);
    return group.groupState() == GroupState.STABLE && group.members().size() == memberCount;
  }

  static void await(Callable<Boolean> condition) throws Exception {
    for (long start = System.nanoTime(); !condition.call(); Thread.sleep(5)) {
      if (msSince(start) > TIMEOUT_MS) throw new TimeoutException("The group did not become stable");
    }
  }

  static double msSince(long start) {
    return (System.nanoTime() - start) / 1e6;
  }
}
