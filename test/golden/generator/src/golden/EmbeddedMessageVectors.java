package golden;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.protocol.MessageUtil;

/** Writes the messages that travel inside a record, a file or a field of another message. */
final class EmbeddedMessageVectors {
  static final List<String> CONSUMER_PROTOCOL =
      List.of("ConsumerProtocolSubscription", "ConsumerProtocolAssignment");

  private static final int CONSUMER_PROTOCOL_ROUNDS = 4;
  private static final Set<Variant> LATER_ROUND_VARIANTS = EnumSet.of(Variant.FULL, Variant.MIXED);

  private static final List<String> GROUP_COORDINATOR_RECORDS =
      List.of(
          "OffsetCommit",
          "LegacyOffsetCommit",
          "GroupMetadata",
          "ConsumerGroupMetadata",
          "ConsumerGroupPartitionMetadata",
          "ConsumerGroupMemberMetadata",
          "ConsumerGroupTargetAssignmentMetadata",
          "ConsumerGroupTargetAssignmentMember",
          "ConsumerGroupCurrentMemberAssignment",
          "ConsumerGroupRegularExpression",
          "ShareGroupMetadata",
          "ShareGroupMemberMetadata",
          "ShareGroupTargetAssignmentMetadata",
          "ShareGroupTargetAssignmentMember",
          "ShareGroupCurrentMemberAssignment",
          "ShareGroupStatePartitionMetadata");
  private static final List<String> COMMON_MESSAGES =
      List.of(
          "EndTxnMarker",
          "ControlRecordTypeSchema",
          "AbortedTxn",
          "LeaderChangeMessage",
          "SnapshotHeaderRecord",
          "SnapshotFooterRecord",
          "KRaftVersionRecord",
          "VotersRecord",
          "DefaultPrincipalData");
  private static final String STORAGE_PACKAGE =
      "org.apache.kafka.server.log.remote.metadata.storage.generated";

  private EmbeddedMessageVectors() {}

  static void write(Path directory, Seed seed) throws Exception {
    try (var file = new VectorFile(directory, "internal-records")) {
      for (MessageType type : internalRecords()) addInternalRecords(file, type, seed);
    }
    try (var file = new VectorFile(directory, "consumer-protocol")) {
      for (String name : CONSUMER_PROTOCOL) addConsumerProtocol(file, MessageType.load(name), seed);
    }
  }

  /** Returns the messages that Kafka stores in its internal topics, control records and files. */
  static List<MessageType> internalRecords() throws Exception {
    List<MessageType> types = new ArrayList<>();
    types.addAll(keysAndValues("group", GROUP_COORDINATOR_RECORDS));
    types.addAll(keysAndValues("transaction", List.of("TransactionLog")));
    types.addAll(keysAndValues("share", List.of("ShareSnapshot", "ShareUpdate")));
    types.add(MessageType.load(STORAGE_PACKAGE, "message", "ProducerSnapshot"));
    for (String name : COMMON_MESSAGES) types.add(MessageType.load(name));
    return types;
  }

  private static List<MessageType> keysAndValues(String coordinator, List<String> records)
      throws Exception {
    String javaPackage = "org.apache.kafka.coordinator." + coordinator + ".generated";
    List<MessageType> types = new ArrayList<>();
    for (String name : records) {
      types.add(MessageType.load(javaPackage, "common/message", name + "Key"));
      types.add(MessageType.load(javaPackage, "common/message", name + "Value"));
    }
    return types;
  }

  private static void addInternalRecords(VectorFile file, MessageType type, Seed seed)
      throws Exception {
    Schema schema = type.schema();
    for (int version : schema.validVersions().all()) {
      for (MessageVector record : MessageVector.generate(type, version, Variant.ALL, seed)) {
        ObjectNode vector = Json.object().put("kind", schema.type());
        if (schema.json().has("apiKey")) vector.put("recordType", record.message().apiKey());
        vector.put("name", schema.name()).setAll(record.properties());
        byte[] prefixed =
            schema.type().equals("coordinator-key")
                ? MessageUtil.toCoordinatorTypePrefixedBytes(record.message())
                : MessageUtil.toVersionPrefixedBytes((short) version, record.message());
        file.add(vector.put("prefixedHex", Bytes.hex(prefixed)));
      }
    }
  }

  private static void addConsumerProtocol(VectorFile file, MessageType type, Seed seed)
      throws Exception {
    String name = type.schema().name();
    for (int version : type.schema().validVersions().all()) {
      for (int round = 0; round < CONSUMER_PROTOCOL_ROUNDS; round++) {
        Set<Variant> variants = round == 0 ? Variant.ALL : LATER_ROUND_VARIANTS;
        for (var each : MessageVector.generate(type, version, variants, seed.forRound(round))) {
          byte[] prefixed = MessageUtil.toVersionPrefixedBytes((short) version, each.message());
          ObjectNode vector = Json.object().put("name", name).setAll(each.properties());
          vector.put("prefixedHex", Bytes.hex(prefixed));
          file.add(vector.put("consumerAccepts", consumerAccepts(name, ByteBuffer.wrap(prefixed))));
        }
      }
    }
  }

  private static boolean consumerAccepts(String name, ByteBuffer prefixed) {
    try {
      if (name.endsWith("Subscription")) ConsumerProtocol.deserializeSubscription(prefixed);
      else ConsumerProtocol.deserializeAssignment(prefixed);
      return true;
    } catch (RuntimeException rejection) {
      return false;
    }
  }
}
