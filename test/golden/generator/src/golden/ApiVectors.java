package golden;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.EnumSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.apache.kafka.common.message.ApiMessageType.ListenerType;
import org.apache.kafka.common.protocol.ApiKeys;

/** Writes every version of every request and response, their headers, and whole frames. */
final class ApiVectors {
  static final List<String> HEADERS = List.of("RequestHeader", "ResponseHeader");

  private static final int HEADER_ROUNDS = 3;
  /** The variants of the APIs that only a controller serves. */
  private static final Set<Variant> CONTROLLER_VARIANTS =
      EnumSet.of(Variant.DEFAULT, Variant.FULL, Variant.MIXED, Variant.UNKNOWN_TAGS);

  private ApiVectors() {}

  /** The request or the response of an API. */
  private record Direction(ApiKeys api, boolean isRequest) {
    String suffix() {
      return isRequest ? "Request" : "Response";
    }

    ObjectNode newVector() {
      String type = isRequest ? "request" : "response";
      return Json.object().put("api", api.name).put("key", api.id).put("type", type);
    }
  }

  static void write(Path directory, Seed seed) throws Exception {
    writeHeaders(directory, seed);
    try (var requests = new VectorFile(directory, "protocol-requests");
        var responses = new VectorFile(directory, "protocol-responses");
        var controller = new VectorFile(directory, "protocol-controller");
        var frames = new VectorFile(directory, "frames")) {
      for (ApiKeys api : ApiKeys.values()) {
        if (!api.hasValidVersion()) continue;
        var request = new Direction(api, true);
        var response = new Direction(api, false);
        if (api.inScope(ListenerType.BROKER)) {
          addBodies(requests, request, Variant.ALL, seed);
          addBodies(responses, response, Variant.ALL, seed);
          addFrames(frames, request, seed);
          addFrames(frames, response, seed);
        } else {
          addBodies(controller, request, CONTROLLER_VARIANTS, seed);
          addBodies(controller, response, CONTROLLER_VARIANTS, seed);
        }
      }
    }
  }

  private static void writeHeaders(Path directory, Seed seed) throws Exception {
    try (var file = new VectorFile(directory, "headers")) {
      for (String name : HEADERS) {
        MessageType type = MessageType.load(name);
        for (int version : type.schema().validVersions().all()) {
          for (int round = 0; round < HEADER_ROUNDS; round++) {
            Seed roundSeed = seed.forRound(round);
            for (var header : MessageVector.generate(type, version, Variant.ALL, roundSeed)) {
              file.add(Json.object().put("name", name).setAll(header.properties()));
            }
          }
        }
      }
    }
  }

  private static void addBodies(
      VectorFile file, Direction direction, Set<Variant> variants, Seed seed) throws Exception {
    MessageType type = MessageType.load(direction.api().name + direction.suffix());
    for (int version : type.schema().validVersions().all()) {
      for (MessageVector body : MessageVector.generate(type, version, variants, seed)) {
        file.add(direction.newVector().setAll(body.properties()));
      }
    }
  }

  /** Adds a frame for each version: the size, a header, and the body with its defaults. */
  private static void addFrames(VectorFile file, Direction direction, Seed seed) throws Exception {
    ApiKeys api = direction.api();
    MessageType headerType = MessageType.load(direction.suffix() + "Header");
    MessageType bodyType = MessageType.load(api.name + direction.suffix());
    for (int version : bodyType.schema().validVersions().all()) {
      short headerVersion =
          direction.isRequest()
              ? api.requestHeaderVersion((short) version)
              : api.responseHeaderVersion((short) version);
      Random random = seed.random("frame/" + api.name + version + direction.isRequest());
      ObjectNode json = drawHeader(direction, version, random);
      byte[] header = MessageType.encode(headerType.fromJson(json, headerVersion), headerVersion);
      byte[] body = MessageType.encode(bodyType.create(), version);
      int size = header.length + body.length;
      ByteBuffer frame = ByteBuffer.allocate(Integer.BYTES + size);
      frame.putInt(size).put(header).put(body);

      ObjectNode vector = direction.newVector();
      vector.put("version", version).put("headerVersion", headerVersion).set("header", json);
      vector.put("bodyVariant", Variant.DEFAULT.label);
      vector.put("bodyOffset", Integer.BYTES + header.length);
      file.add(vector.put("hex", Bytes.hex(frame.array())));
    }
  }

  private static ObjectNode drawHeader(Direction direction, int version, Random random) {
    int correlationId = random.nextInt(5) == 0 ? Integer.MAX_VALUE : random.nextInt(1 << 20);
    if (!direction.isRequest()) return Json.object().put("correlationId", correlationId);
    return Json.object()
        .put("requestApiKey", direction.api().id)
        .put("requestApiVersion", version)
        .put("correlationId", correlationId)
        .put("clientId", random.nextInt(4) == 0 ? null : "client-" + random.nextInt(100));
  }
}
