import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Sharers ADDR TOPIC... writes numbers to each topic for ../shares, and reads it with a share group of its name, which has a member
 * in each of the zones a, b and c. It prints "sent TOPIC NUMBER", "read TOPIC NUMBER MEMBER" and "error TEXT", until it is killed.
 */
public class Sharers {
    public static void main(String[] args) throws Exception {
        var topics = List.of(args).subList(1, args.length);
        for (var topic : topics) {
            for (var zone : List.of("a", "b", "c")) {
                new Thread(() -> read(args[0], topic, zone)).start();
            }
        }
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer());
        for (int number = 0; ; number++, Thread.sleep(40)) {
            var value = "" + number;
            for (var topic : topics) {
                producer.send(new ProducerRecord<>(topic, value, value),
                    (sent, e) -> System.out.println(e == null ? "sent " + topic + " " + value : "error " + e));
            }
        }
    }

    static void read(String addr, String topic, String zone) {
        Map<String, Object> config = Map.of("bootstrap.servers", addr, "group.id", topic, "client.rack", zone,
            "client.id", topic + ",diskless_az=" + zone, "share.acquire.mode", zone.equals("c") ? "record_limit" : "batch_optimized");
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println("read " + topic + " " + r.value() + " java-" + zone));
            }
        } catch (RuntimeException e) {
            System.out.println("error " + e);
        }
    }
}
