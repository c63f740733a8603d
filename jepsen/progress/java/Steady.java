import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Steady BOOTSTRAP PARTITIONS INTERVAL_MS TOPIC... is the client that ../foreign.go describes. */
public class Steady {
    public static void main(String[] args) {
        for (String topic : List.of(args).subList(3, args.length)) {
            new Thread(() -> produce(args[0], topic, Integer.parseInt(args[1]), Integer.parseInt(args[2]))).start();
            new Thread(() -> consume(args[0], topic)).start();
        }
    }

    static void produce(String bootstrap, String topic, int partitions, int intervalMs) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int number = 0; ; number++) {
                String value = Integer.toString(number);
                producer.send(new ProducerRecord<>(topic, number % partitions, null, value), (placed, error) -> {
                    if (error == null) {
                        System.out.println("acked " + topic + " " + value);
                    } else {
                        error.printStackTrace();
                    }
                });
                if (number % partitions == partitions - 1) {
                    Thread.sleep(intervalMs);
                }
            }
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    static void consume(String bootstrap, String topic) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", topic, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println("read " + topic + " " + r.value()));
            }
        }
    }
}
