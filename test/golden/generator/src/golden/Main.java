package golden;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Random;

/** Writes all golden vectors with Apache Kafka's own library. Usage: {@code Main SEED DIRECTORY} */
public final class Main {
  private Main() {}

  public static void main(String[] args) throws Exception {
    Seed seed = new Seed(Long.parseLong(args[0]));
    Path directory = Files.createDirectories(Path.of(args[1]));

    Tables.write(directory);
    ApiVectors.write(directory, seed);
    EmbeddedMessageVectors.write(directory, seed);
    DiskVectors.write(directory, seed.random("disk"));

    Random records = seed.random("records");
    RecordVectors.write(directory, records);
    LegacyRecordVectors.write(directory, records);
    InvalidRecordVectors.write(directory, records);

    Random others = seed.random("misc");
    PartitionerVectors.write(directory, others);
    PrimitiveVectors.write(directory, others);
    ScramVectors.write(directory, others);
  }
}
