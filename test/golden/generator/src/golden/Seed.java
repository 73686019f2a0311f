package golden;

import java.util.Random;

/**
 * The source of all randomness. Java specifies the algorithm of {@link Random}, so a seed yields
 * the same values on every JVM. Adding or reordering a draw changes all later values of its stream.
 */
record Seed(long value) {
  /**
   * Returns the stream with this name. Each version of a message has streams of its own, so a new
   * Kafka release leaves the vectors of unchanged messages as they are.
   */
  Random random(String name) {
    long hash = 1125899906842597L * (value + 31);
    for (char character : name.toCharArray()) hash = 31 * hash + character;
    // Mix the bits, because similar seeds give Random similar first values.
    hash ^= hash >>> 29;
    hash *= 0xBF58476D1CE4E5B9L;
    hash ^= hash >>> 32;
    return new Random(hash);
  }

  /** Returns the seed of a further round of vectors for the same message. Round 0 has this seed. */
  Seed forRound(int round) {
    return new Seed(value + 1000L * round);
  }
}
