package dev.holdfast.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.networknt.schema.InputFormat;
import com.networknt.schema.SchemaRegistry;
import com.networknt.schema.SpecificationVersion;
import java.io.IOException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.function.Executable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Checks the package against the engine's OpenAPI document. Reflection finds every operation and
 * every way to build its arguments, so a new method is checked without a change to this test.
 */
class OpenApiTest {
  private static final String SCHEMA = "/content/application~1json/schema";
  private static String document;

  @BeforeAll
  static void fetchDocument() throws IOException {
    try (var cluster = new HoldfastCluster().withNodes(1).start();
        var body = cluster.getControlUrl().resolve("/openapi.json").toURL().openStream()) {
      document = new ObjectMapper().readTree(body).toString();
    }
  }

  @Test
  void everyMethodSendsAndReadsOnlyWhatTheDocumentDescribes() throws Exception {
    callEveryMethod(parse(document));
  }

  @Test
  void enumsMatchTheDocument() {
    JsonNode api = parse(document);
    JsonNode error = api.at("/components/responses/Error" + SCHEMA + "/properties");
    assertTrue(error.has("message"));
    assertSameNames(error.at("/code/enum"), ErrorCode.values(), Enum::name);
    JsonNode profiles = outputOf(api, "status").at("/properties/profile/enum");
    assertSameNames(profiles, Profile.values(), Json::nameOf);
    JsonNode guarantees = inputOf(api, "audit").at("/properties/guarantee/items/enum");
    assertSameNames(guarantees, Guarantee.values(), Json::nameOf);
    JsonNode verdicts = outputOf(api, "audit").at("/properties/verdict/enum");
    assertSameNames(verdicts, Verdict.values(), Json::nameOf);
  }

  @TestFactory
  Stream<DynamicTest> theCheckFailsIfTheEngineRenames() {
    return DynamicTest.stream(
        Stream.of("power-off", "outageMs", "drop-response", "coordinator:", "metTraffic", "isr"),
        name -> name,
        name -> {
          JsonNode changed = parse(document.replace(name, "renamed"));
          assertThrows(Exception.class, () -> callEveryMethod(changed));
        });
  }

  private static void callEveryMethod(JsonNode api) throws Exception {
    ClusterControl control = (operation, input) -> respond(api, operation, input);
    for (Method method : ClusterControl.class.getMethods()) {
      if (method.isDefault()) resultsOf(method, control);
    }
  }

  /** Validates the input, and returns an output with only the properties that are required. */
  @SuppressWarnings("unchecked")
  private static Map<String, Object> respond(JsonNode api, String operation, Map<String, ?> input) {
    JsonNode schema = inputOf(api, operation);
    assertTrue(schema.isObject(), "There is no operation " + operation);
    var validator =
        SchemaRegistry.withDefaultDialect(SpecificationVersion.DRAFT_2020_12).getSchema(schema);
    assertEquals(List.of(), validator.validate(Json.format(input), InputFormat.JSON), operation);
    return (Map<String, Object>) exampleOf(outputOf(api, operation));
  }

  private static Object exampleOf(JsonNode schema) {
    if (schema.has("oneOf")) return exampleOf(schema.at("/oneOf/0"));
    if (schema.has("anyOf")) return exampleOf(schema.at("/anyOf/0"));
    JsonNode type = schema.path("type");
    return switch ((type.isArray() ? type.get(0) : type).asString()) {
      case "object" -> {
        Map<String, Object> object = new HashMap<>();
        for (JsonNode name : schema.path("required")) {
          object.put(name.asString(), exampleOf(schema.path("properties").path(name.asString())));
        }
        yield object;
      }
      case "array" -> List.of(exampleOf(schema.path("items")));
      case "integer" -> 1;
      case "boolean" -> true;
      case "string" -> "text";
      default -> 0.5;
    };
  }

  /** Calls a method with every combination of example arguments. */
  private static List<Object> resultsOf(Method method, Object receiver) throws Exception {
    List<List<Object>> calls = List.of(List.of());
    for (int index = 0; index < method.getParameterCount(); index++) {
      List<?> values = argumentsFor(method, index);
      calls =
          calls.stream()
              .flatMap(call -> values.stream().map(value -> append(call, value)))
              .toList();
    }
    List<Object> results = new ArrayList<>();
    for (List<Object> call : calls) results.add(method.invoke(receiver, call.toArray()));
    return results;
  }

  private static List<?> argumentsFor(Method method, int index) throws Exception {
    Class<?> type = method.getParameterTypes()[index];
    if (type == int.class || type == long.class) return List.of(1);
    if (type == Duration.class) return List.of(Duration.ofSeconds(1));
    if (type == List.class) return List.of(List.of(1, 2));
    if (type == Map.class) return List.of(Map.of("min.insync.replicas", 2));
    if (type == Executable.class) return List.<Executable>of(() -> {});
    if (type == NodeSelector[].class) {
      return List.of((Object) instancesOf(NodeSelector.class).toArray(NodeSelector[]::new));
    }
    if (type != String.class) return instancesOf(type);
    // These two names are valid in the enums of scenarios and errors. "Produce" is also a topic.
    if (method.getName().equals("named")) return List.of("lost-ack");
    return List.of(method.getName().equals("error") && index == 1 ? "NOT_COORDINATOR" : "Produce");
  }

  /** Returns the result of each static factory, alone and with each option. */
  private static List<Object> instancesOf(Class<?> type) throws Exception {
    List<Method> builders =
        Arrays.stream(type.getMethods()).filter(each -> each.getReturnType() == type).toList();
    List<Object> instances = new ArrayList<>();
    for (Method factory : builders) {
      if (Modifier.isStatic(factory.getModifiers())) instances.addAll(resultsOf(factory, null));
    }
    assertTrue(!instances.isEmpty(), "No example of " + type);
    for (Object plain : List.copyOf(instances)) {
      for (Method option : builders) instances.addAll(resultsOf(option, plain));
    }
    return instances;
  }

  private static List<Object> append(List<Object> list, Object value) {
    return Stream.concat(list.stream(), Stream.of(value)).toList();
  }

  private static <T> void assertSameNames(
      JsonNode names, T[] constants, Function<T, String> nameOf) {
    assertEquals(
        new ObjectMapper().convertValue(names, Set.class),
        Arrays.stream(constants).map(nameOf).collect(Collectors.toSet()));
  }

  private static JsonNode inputOf(JsonNode api, String operation) {
    return api.at("/paths/~1v1~1" + operation + "/post/requestBody" + SCHEMA);
  }

  private static JsonNode outputOf(JsonNode api, String operation) {
    return api.at("/paths/~1v1~1" + operation + "/post/responses/200" + SCHEMA);
  }

  private static JsonNode parse(String json) {
    return new ObjectMapper().readTree(json);
  }
}
