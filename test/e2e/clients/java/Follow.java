import java.io.FileReader;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.IntFunction;
import java.time.Duration;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Follow ADDR TOPIC produce|load|assign|group [PROPERTIES] prints "record VALUE OFFSET" for each record, until it is killed. */
public class Follow {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.put("bootstrap.servers", args[0]);
        if (args.length > 3) {
            config.load(new FileReader(args[3]));
        }
        if (args[2].equals("produce")) {
            produce(config, 20, n -> new ProducerRecord<>(args[1], Integer.toString(n)));
        } else if (args[2].equals("load")) {
            produce(config, 1, n -> padded(args[1], n));
        } else {
            consume(config, args[1], args[2].equals("group"));
        }
    }

    /** The nth record of ../latency. */
    static ProducerRecord<String, String> padded(String topic, int n) {
        var record = new ProducerRecord<String, String>(topic, n % 3, null, "java:" + n);
        var padding = new byte[1024];
        ThreadLocalRandom.current().nextBytes(padding);
        record.headers().add("padding", padding);
        return record;
    }

    static void produce(Properties config, int pauseMs, IntFunction<ProducerRecord<String, String>> nth) throws Exception {
        config.put("enable.idempotence", "true");
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        for (int n = 0; ; n++) {
            var record = nth.apply(n);
            producer.send(record, (sent, error) ->
                System.out.println(error == null ? "record " + record.value() + " " + sent.offset() : "error " + error));
            Thread.sleep(pauseMs);
        }
    }

    static void consume(Properties config, String topic, boolean inGroup) {
        config.put("auto.offset.reset", "earliest");
        if (inGroup) {
            config.put("group.id", topic);
        }
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        if (inGroup) {
            consumer.subscribe(List.of(topic));
        } else {
            consumer.assign(consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(topic, p.partition())).toList());
        }
        while (true) {
            consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println("record " + r.value() + " " + r.offset()));
        }
    }
}
