package shop;

import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/** Usage: Billing BROKERS CHECKPOINT_DIRECTORY. Writes an invoice for each order, in Spark's local mode. */
public class Billing {
  public static void main(String[] args) {
    try {
      SparkSession.builder()
          .master("local[1]")
          .config("spark.ui.enabled", false)
          .config("spark.driver.host", "127.0.0.1")
          .getOrCreate()
          .readStream()
          .format("kafka")
          .option("kafka.bootstrap.servers", args[0])
          .option("kafka.isolation.level", "read_committed")
          .option("subscribe", "orders")
          .option("startingOffsets", "earliest")
          .load()
          .selectExpr("key", "concat('{\"order\":', coalesce(string(value), 'null'), '}') as value")
          .writeStream()
          .format("kafka")
          .option("kafka.bootstrap.servers", args[0])
          .option("topic", "invoices")
          .option("checkpointLocation", args[1])
          .trigger(Trigger.ProcessingTime("2 seconds"))
          .start()
          .awaitTermination();
    } catch (Exception error) {
      // A failed query stays stopped. The supervisor restarts the process, which resumes from the checkpoint.
      error.printStackTrace();
      System.exit(1);
    }
  }
}
