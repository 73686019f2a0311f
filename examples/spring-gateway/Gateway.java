package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;

/** Writes each posted order to a topic, and responds when the broker has acknowledged it. */
@SpringBootApplication
@RestController
public class Gateway {
  private final KafkaTemplate<String, String> kafka;

  Gateway(KafkaTemplate<String, String> kafka) {
    this.kafka = kafka;
  }

  @PostMapping("/orders")
  void order(@RequestBody String order) {
    kafka.send("orders", order).join();
  }

  public static void main(String[] args) {
    SpringApplication.run(Gateway.class, args);
  }
}
