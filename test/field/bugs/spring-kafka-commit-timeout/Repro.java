import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.*;
import org.springframework.kafka.core.*;
import org.springframework.kafka.listener.*;
import org.springframework.kafka.transaction.KafkaTransactionManager;

/** A transactional listener copies two records. The response to its first commit arrives after max.block.ms. */
public class Repro {
  static final String BROKER = System.getenv("BOOTSTRAP_SERVERS");
  static final int MAX_BLOCK_MS = 10_000;
  static final short END_TXN = 26;
  static final ExecutorService THREADS = Executors.newCachedThreadPool();

  public static void main(String[] args) {
    try {
      if (run(true) != 1) throw new IllegalStateException("The control failed");
      int count = run(false);
      System.out.println(count == 1 ? "OK: order-1 has one committed output" : "BUG: order-1 has " + count + " committed outputs");
      System.exit(count == 1 ? 0 : 10);
    } catch (Exception e) {
      e.printStackTrace();
      System.exit(2);
    }
  }

  /** Returns the number of committed outputs for order-1. */
  static int run(boolean retryCommit) throws Exception {
    String in = "orders-" + UUID.randomUUID(), out = in + "-out";
    Map<String, Object> direct = Map.of("bootstrap.servers", BROKER);
    var strings = new StringSerializer();
    String proxy;
    try (var admin = Admin.create(direct); var producer = new KafkaProducer<>(direct, strings, strings)) {
      admin.createTopics(List.of(new NewTopic(in, 1, (short) 1), new NewTopic(out, 1, (short) 1))).all().get();
      for (String order : List.of("order-1", "order-2")) producer.send(new ProducerRecord<>(in, order)).get();
      proxy = startProxy(admin.describeCluster().nodes().get().iterator().next());
    }

    Map<String, Object> proxied = Map.of("bootstrap.servers", proxy, "max.block.ms", MAX_BLOCK_MS);
    var producers = retryCommit ? new RetryingFactory(proxied) : new DefaultKafkaProducerFactory<>(proxied, strings, strings);
    producers.setTransactionIdPrefix(in);
    var consumers = new DefaultKafkaConsumerFactory<>(
        Map.of("bootstrap.servers", BROKER, "auto.offset.reset", "earliest", "isolation.level", "read_committed"),
        new StringDeserializer(), new StringDeserializer());
    var template = new KafkaTemplate<>(producers);
    var properties = new ContainerProperties(in);
    properties.setGroupId(in);
    properties.setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
    properties.setMessageListener((MessageListener<String, String>) record -> template.send(out, record.value()));
    var container = new KafkaMessageListenerContainer<>(consumers, properties);
    container.start();

    var output = new ArrayList<String>();
    try (var consumer = consumers.createConsumer(out, null)) {
      consumer.subscribe(List.of(out));
      for (int polls = 0; !output.contains("order-2"); polls++) {
        if (polls == 120) throw new IllegalStateException("order-2 has no output: " + output);
        consumer.poll(Duration.ofSeconds(1)).forEach(record -> output.add(record.value()));
      }
    }
    container.stop();
    producers.destroy();
    System.out.println(producers.getClass().getSimpleName() + ": read_committed output " + output);
    return Collections.frequency(output, "order-1");
  }

  /** The control: its producers call commitTransaction() again after a timeout. */
  static class RetryingFactory extends DefaultKafkaProducerFactory<String, String> {
    RetryingFactory(Map<String, Object> config) {
      super(config);
    }

    @Override
    protected Producer<String, String> createRawProducer(Map<String, Object> config) {
      return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer()) {
        @Override
        public void commitTransaction() {
          while (true) {
            try {
              super.commitTransaction();
              return;
            } catch (TimeoutException e) {
              System.out.println("RetryingFactory: the commit timed out; retrying");
            }
          }
        }
      };
    }
  }

  /** Starts a proxy that delays the first EndTxn response, and returns its address. */
  static String startProxy(Node broker) throws IOException {
    var server = new ServerSocket(0, 50, InetAddress.getByName(broker.host()));
    var isFirst = new AtomicBoolean(true);
    THREADS.submit(() -> {
      while (true) {
        Socket client = server.accept();
        THREADS.submit(() -> {
          try (client; var upstream = new Socket(broker.host(), broker.port())) {
            while (true) {
              String request = read(client);
              write(upstream, request);
              String response = read(upstream);
              if (request.charAt(1) == END_TXN && isFirst.getAndSet(false)) Thread.sleep(MAX_BLOCK_MS + 5_000);
              // Advertise the proxy in Metadata and FindCoordinator responses.
              write(client, response.replace(broker.host() + int32(broker.port()), broker.host() + int32(server.getLocalPort())));
            }
          }
        });
      }
    });
    return broker.host() + ":" + server.getLocalPort();
  }

  /** Reads a request or response, as a string with one character for each byte. */
  static String read(Socket socket) throws IOException {
    var input = new DataInputStream(socket.getInputStream());
    return new String(input.readNBytes(input.readInt()), ISO_8859_1);
  }

  static void write(Socket socket, String frame) throws IOException {
    socket.getOutputStream().write((int32(frame.length()) + frame).getBytes(ISO_8859_1));
  }

  static String int32(int value) {
    return new String(ByteBuffer.allocate(4).putInt(value).array(), ISO_8859_1);
  }
}
