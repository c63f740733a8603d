import org.apache.spark.api.java.function.VoidFunction2;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;

/**
 * Job BOOTSTRAP CHECKPOINT reads the topic orders with Structured Streaming, and prints "record VALUE" for each record. It ends when it has
 * processed all available records. failOnDataLoss keeps its default, so the job fails if Spark misses an offset.
 */
public class Job {
    public static void main(String[] args) throws Exception {
        var spark = SparkSession.builder().master("local[1]")
            .config("spark.ui.enabled", false)
            .config("spark.driver.host", "127.0.0.1")
            .config("spark.log.level", "WARN")
            .getOrCreate();
        VoidFunction2<Dataset<Row>, Long> print =
            (batch, _) -> batch.collectAsList().forEach(r -> System.out.println("record " + r.get(0)));
        var query = spark.readStream().format("kafka")
            .option("kafka.bootstrap.servers", args[0])
            .option("subscribe", "orders")
            .option("startingOffsets", "earliest")
            .option("maxOffsetsPerTrigger", 1_000_000) // some micro-batches begin and end inside a gap
            .load()
            .selectExpr("CAST(value AS STRING)")
            .writeStream().foreachBatch(print).option("checkpointLocation", args[1]).start();
        query.processAllAvailable();
        System.out.println("micro-batches " + (query.lastProgress().batchId() + 1));
        query.stop();
        spark.stop();
    }
}
