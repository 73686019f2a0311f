package golden;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.common.security.scram.internals.ScramFormatter;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.scram.internals.ScramMessages.ClientFinalMessage;
import org.apache.kafka.common.security.scram.internals.ScramMessages.ClientFirstMessage;
import org.apache.kafka.common.security.scram.internals.ScramMessages.ServerFinalMessage;
import org.apache.kafka.common.security.scram.internals.ScramMessages.ServerFirstMessage;
import org.apache.kafka.common.utils.Utils;

/** Writes SCRAM exchanges (RFC 5802), each with its keys and its four messages. */
final class ScramVectors {
  /** A null password stands for a random one. */
  private record User(String name, String password, int iterations) {}

  private static final List<User> USERS =
      List.of(
          new User("alice", null, 4096),
          new User("user,with=chars", null, 4096),
          new User("ünïcode", "пароль", 4096),
          new User("bob", null, 8192),
          new User("c", null, 4096),
          new User("d", null, 4096));
  /** The GS2 header of a client that does not support channel binding. */
  private static final byte[] NO_CHANNEL_BINDING = Bytes.utf8("n,,");

  private ScramVectors() {}

  static void write(Path directory, Random random) throws Exception {
    try (var file = new VectorFile(directory, "scram")) {
      for (ScramMechanism mechanism : ScramMechanism.values()) {
        for (User user : USERS) file.add(exchange(mechanism, user, random));
      }
    }
  }

  private static ObjectNode exchange(ScramMechanism mechanism, User user, Random random)
      throws Exception {
    String password = user.password() == null ? "pw-" + random.nextInt(100_000) : user.password();
    byte[] salt = Bytes.random(random, 16);
    String clientNonce = "cn" + Long.toString(random.nextLong() >>> 1, Character.MAX_RADIX);
    String serverNonce = "sn" + Long.toString(random.nextLong() >>> 1, Character.MAX_RADIX);

    ScramFormatter formatter = new ScramFormatter(mechanism);
    byte[] saltedPassword = formatter.saltedPassword(password, salt, user.iterations());
    byte[] clientKey = formatter.clientKey(saltedPassword);
    byte[] serverKey = formatter.serverKey(saltedPassword);

    String saslName = ScramFormatter.saslName(user.name());
    var clientFirst = new ClientFirstMessage(saslName, clientNonce, Map.of());
    var serverFirst = new ServerFirstMessage(clientNonce, serverNonce, salt, user.iterations());
    var clientFinal = new ClientFinalMessage(NO_CHANNEL_BINDING, serverFirst.nonce());
    clientFinal.proof(formatter.clientProof(saltedPassword, clientFirst, serverFirst, clientFinal));
    byte[] signature = formatter.serverSignature(serverKey, clientFirst, serverFirst, clientFinal);
    var serverFinal = new ServerFinalMessage(null, signature);

    return Json.object()
        .put("mechanism", mechanism.mechanismName())
        .put("user", user.name())
        .put("password", password)
        .put("salt", Bytes.base64(salt))
        .put("iterations", user.iterations())
        .put("saltedPassword", Bytes.base64(saltedPassword))
        .put("clientKey", Bytes.base64(clientKey))
        .put("storedKey", Bytes.base64(formatter.storedKey(clientKey)))
        .put("serverKey", Bytes.base64(serverKey))
        .put("clientFirst", Utils.utf8(clientFirst.toBytes()))
        .put("serverFirst", Utils.utf8(serverFirst.toBytes()))
        .put("clientFinal", Utils.utf8(clientFinal.toBytes()))
        .put("serverFinal", Utils.utf8(serverFinal.toBytes()));
  }
}
