import java.util.List;
import java.util.Properties;
import java.time.Duration;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Follow ADDR TOPIC produce|assign|group prints "record VALUE OFFSET" for each record, until it is killed. */
public class Follow {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.put("bootstrap.servers", args[0]);
        if (args[2].equals("produce")) {
            produce(config, args[1]);
        } else {
            consume(config, args[1], args[2].equals("group"));
        }
    }

    static void produce(Properties config, String topic) throws Exception {
        config.put("enable.idempotence", "true");
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        for (int n = 0; ; n++) {
            var value = Integer.toString(n);
            producer.send(new ProducerRecord<>(topic, value), (sent, error) ->
                System.out.println(error == null ? "record " + value + " " + sent.offset() : "error " + error));
            Thread.sleep(20);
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
            consumer.assign(List.of(new TopicPartition(topic, 0)));
        }
        while (true) {
            consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println("record " + r.value() + " " + r.offset()));
        }
    }
}
