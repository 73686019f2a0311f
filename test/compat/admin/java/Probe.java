import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.Uuid;

/**
 * Calls AdminClient methods and prints one line per case. The output omits random ids, addresses and
 * timestamps, so that it is identical for two brokers that behave the same.
 */
final class Probe implements AutoCloseable {
  private static final long TIMEOUT_SECONDS = 40;
  private static final Pattern QUESTION = Pattern.compile("^(describe|list)");

  final String bootstrap;
  final Admin admin;
  private final Admin client;
  private final TreeSet<String> called = new TreeSet<>();
  private boolean hasChanged;

  Probe(String bootstrap) {
    this.bootstrap = bootstrap;
    Properties settings = new Properties();
    settings.put("bootstrap.servers", bootstrap);
    settings.put("default.api.timeout.ms", "30000");
    client = Admin.create(settings);
    admin =
        (Admin)
            Proxy.newProxyInstance(
                Admin.class.getClassLoader(),
                new Class<?>[] {Admin.class},
                (proxy, method, arguments) -> {
                  called.add(method.getName());
                  boolean isQuestion = QUESTION.matcher(method.getName()).find();
                  if (isQuestion && hasChanged) awaitMetadata();
                  hasChanged = !isQuestion;
                  try {
                    return method.invoke(client, arguments);
                  } catch (InvocationTargetException error) {
                    throw error.getCause();
                  }
                });
  }

  /** Returns the methods of Admin that no case has called. */
  List<String> uncalled() {
    TreeSet<String> names = new TreeSet<>();
    for (var method : Admin.class.getMethods()) names.add(method.getName());
    names.removeAll(called);
    return new ArrayList<>(names);
  }

  /**
   * Waits until the broker has applied the latest metadata, since Kafka's controller responds to a change
   * before that. The finalized features epoch is the offset of the last metadata record that it applied.
   */
  private void awaitMetadata() throws Exception {
    long end = get(client.describeMetadataQuorum().quorumInfo()).highWatermark();
    for (int attempt = 0; attempt < 1000; attempt++) {
      var features = get(client.describeFeatures().featureMetadata());
      if (features.finalizedFeaturesEpoch().orElse(-1L) >= end - 1) return;
      Thread.sleep(20);
    }
    throw new IllegalStateException("the broker has not applied the metadata below " + end);
  }

  /** Prints one case: the call's result, or its error. */
  void check(String name, Callable<Object> call) {
    System.out.println(name + "\t" + outcome(call));
    System.out.flush();
  }

  /** Prints one case for each key of a result map. */
  <K, V> void checkEach(
      String name, Callable<Map<K, KafkaFuture<V>>> call, Function<V, Object> view) {
    Map<K, KafkaFuture<V>> futures;
    try {
      futures = call.call();
    } catch (Exception error) {
      check(name, () -> { throw error; });
      return;
    }
    TreeMap<String, KafkaFuture<V>> sorted = new TreeMap<>();
    futures.forEach((key, future) -> sorted.put(show(key), future));
    sorted.forEach((key, future) -> check(name + ": " + key, () -> view.apply(get(future))));
  }

  static <T> T get(KafkaFuture<T> future) throws Exception {
    return future.get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
  }

  static String outcome(Callable<Object> call) {
    try {
      return show(call.call());
    } catch (ExecutionException error) {
      return "! " + error.getCause().getClass().getSimpleName();
    } catch (Exception error) {
      return "! " + error.getClass().getSimpleName();
    }
  }

  /** Formats a value without its broker-specific parts, and with maps and sets sorted. */
  static String show(Object value) {
    if (value == null) return "null";
    if (value instanceof Map<?, ?> map) {
      TreeMap<String, String> sorted = new TreeMap<>();
      map.forEach((key, entry) -> sorted.put(show(key), show(entry)));
      return sorted.toString();
    }
    if (value instanceof List<?> list) {
      List<String> shown = new ArrayList<>();
      for (Object entry : list) shown.add(show(entry));
      return shown.toString();
    }
    if (value instanceof Collection<?> collection) {
      TreeSet<String> shown = new TreeSet<>();
      for (Object entry : collection) shown.add(show(entry));
      return shown.toString();
    }
    if (value instanceof Optional<?> optional) return optional.map(Probe::show).orElse("none");
    if (value instanceof Node node) return node.isEmpty() ? "no node" : "node " + node.id();
    if (value instanceof Uuid id) return id.equals(Uuid.ZERO_UUID) ? "no id" : "an id";
    return value.toString().replace("\n", " ").replace("\t", " ");
  }

  /** Formats fields in the given order. The arguments alternate between names and values. */
  static String fields(Object... namesAndValues) {
    StringBuilder text = new StringBuilder();
    for (int i = 0; i < namesAndValues.length; i += 2) {
      if (i > 0) text.append(", ");
      text.append(namesAndValues[i]).append(' ').append(show(namesAndValues[i + 1]));
    }
    return text.toString();
  }

  @Override
  public void close() {
    client.close();
  }
}
