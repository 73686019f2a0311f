package shop;

import io.quarkus.runtime.Quarkus;
import io.quarkus.runtime.QuarkusApplication;
import io.quarkus.runtime.annotations.QuarkusMain;
import io.smallrye.reactive.messaging.providers.extension.HealthCenter;
import jakarta.inject.Inject;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/**
 * Stands in for the liveness probe of Kubernetes. A failed channel stops, and leaves the process
 * running. This reads the report behind /q/health/live each second, and shuts down if it is DOWN.
 */
@QuarkusMain
public class LivenessProbe implements QuarkusApplication {
  @Inject HealthCenter health;

  @Override
  public int run(String... args) {
    var timer = Executors.newSingleThreadScheduledExecutor();
    timer.scheduleWithFixedDelay(this::probe, 1, 1, TimeUnit.SECONDS);
    Quarkus.waitForExit();
    timer.shutdown();
    return 0;
  }

  private void probe() {
    if (health.getLiveness().isOk()) return;
    System.err.println("The liveness check is DOWN; shutting down");
    Quarkus.asyncExit(1);
  }
}
