import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Job [SINK_UID] reads the topic orders from $BOOTSTRAP, and prints "record VALUE COUNT" for each record. The count of all records is
 * keyed state. With SINK_UID, a sink with that uid writes the same lines to the topic counts, exactly once.
 */
public class Job {
    public static void main(String[] args) throws Exception {
        KafkaSource<String> source = KafkaSource.<String>builder()
            .setBootstrapServers(System.getenv("BOOTSTRAP"))
            .setTopics("orders")
            .setProperty("isolation.level", "read_committed")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .setStartingOffsets(OffsetsInitializer.earliest())
            .build();
        KafkaSink<String> sink = KafkaSink.<String>builder()
            .setBootstrapServers(System.getenv("BOOTSTRAP"))
            .setRecordSerializer(
                KafkaRecordSerializationSchema.builder().setTopic("counts").setValueSerializationSchema(new SimpleStringSchema()).build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("counts")
            .setProperty("transaction.timeout.ms", "900000")
            .build();
        var env = StreamExecutionEnvironment.getExecutionEnvironment();
        DataStream<String> counted = env.fromSource(source, WatermarkStrategy.noWatermarks(), "orders")
            .uid("orders-source")
            .keyBy(value -> 0).map(new Count()).uid("count");
        counted.print();
        if (args.length > 0) {
            // With the ticks, every checkpoint has a transaction to commit.
            DataStream<String> ticks = env.fromSequence(0, Long.MAX_VALUE - 1).uid("ticks").map(Job::tick);
            counted.union(ticks).sinkTo(sink).uid(args[0]);
        }
        env.execute();
    }

    static String tick(long number) throws InterruptedException {
        Thread.sleep(50);
        return "tick " + number;
    }

    static class Count extends RichMapFunction<String, String> {
        private transient ValueState<Long> count;

        @Override
        public void open(OpenContext context) {
            count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Long.class));
        }

        @Override
        public String map(String value) throws Exception {
            count.update(count.value() == null ? 1 : count.value() + 1);
            return "record " + value + " " + count.value();
        }
    }
}
