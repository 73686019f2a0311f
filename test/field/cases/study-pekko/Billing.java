package shop;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.CoordinatedShutdown;
import org.apache.pekko.kafka.ConsumerSettings;
import org.apache.pekko.kafka.ProducerMessage;
import org.apache.pekko.kafka.ProducerSettings;
import org.apache.pekko.kafka.Subscriptions;
import org.apache.pekko.kafka.javadsl.Consumer;
import org.apache.pekko.kafka.javadsl.Transactional;
import org.apache.pekko.stream.RestartSettings;
import org.apache.pekko.stream.javadsl.RestartSource;

/** Usage: Billing BROKERS. Writes an invoice for each order in a transaction, and restarts the stream when it fails. */
public class Billing {
  public static void main(String[] args) {
    var system = ActorSystem.create("billing");
    var consumer = ConsumerSettings.create(system, new StringDeserializer(), new StringDeserializer())
        .withBootstrapServers(args[0])
        .withGroupId("billing")
        .withProperty("auto.offset.reset", "earliest");
    var producer = ProducerSettings.create(system, new StringSerializer(), new StringSerializer())
        .withBootstrapServers(args[0]);
    var backoff = RestartSettings.create(Duration.ofSeconds(3), Duration.ofSeconds(30), 0.2);
    var control = new AtomicReference<>(Consumer.createNoopControl());

    RestartSource.onFailuresWithBackoff(backoff, () -> Transactional.source(consumer, Subscriptions.topics("orders"))
            .mapMaterializedValue(control::getAndSet)
            .map(order -> ProducerMessage.single(
                new ProducerRecord<>("invoices", order.record().key(), "{\"order\":" + order.record().value() + "}"),
                order.partitionOffset()))
            .via(Transactional.flow(producer, "billing")))
        .run(system)
        // The process exits when the stream ends, so that its supervisor starts it again.
        .whenComplete((done, error) -> system.terminate());

    CoordinatedShutdown.get(system)
        .addTask(CoordinatedShutdown.PhaseServiceStop(), "drain-orders", () -> control.get().shutdown());
  }
}
