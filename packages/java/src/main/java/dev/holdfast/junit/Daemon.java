package dev.holdfast.junit;

/** Background threads that do not keep the test JVM alive. */
final class Daemon {
  private Daemon() {}

  static void start(String name, Runnable task) {
    Thread thread = new Thread(task, name);
    thread.setDaemon(true);
    thread.start();
  }
}
