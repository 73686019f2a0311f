package shop;

import jakarta.enterprise.context.ApplicationScoped;
import org.eclipse.microprofile.reactive.messaging.Incoming;
import org.eclipse.microprofile.reactive.messaging.Outgoing;

/** Writes an invoice for each order. The order is acknowledged when its invoice is. */
@ApplicationScoped
public class Billing {
  @Incoming("orders")
  @Outgoing("invoices")
  public String bill(String order) {
    return "{\"order\":" + order + "}";
  }
}
