import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Steady ADDR NAME is the pipeline of ../scaling, with transactions of version 2. */
public class Steady {
    static final int PARTITIONS = 6;
    static String address, name;

    public static void main(String[] args) throws Exception {
        address = args[0];
        name = args[1];
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> System.out.println("error " + e));
        new Thread(Steady::copy).start();
        new Thread(Steady::read).start();
        var producer = producer(Map.of());
        for (int n = 0; ; n++) {
            var value = Integer.toString(n);
            producer.send(new ProducerRecord<>(name + "-in", n % PARTITIONS, null, value), (sent, error) ->
                System.out.println(error == null ? "sent " + value : "error " + error));
            Thread.sleep(20);
        }
    }

    static void copy() {
        var consumer = consumer(name + "-in", Map.of("enable.auto.commit", "false"));
        var producer = producer(Map.of("transactional.id", name));
        producer.initTransactions();
        while (true) {
            var records = consumer.poll(Duration.ofSeconds(1));
            if (records.isEmpty()) {
                continue;
            }
            producer.beginTransaction();
            var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
            for (var r : records) {
                producer.send(new ProducerRecord<>(name + "-out", r.partition(), null, r.value()));
                offsets.put(new TopicPartition(r.topic(), r.partition()), new OffsetAndMetadata(r.offset() + 1));
            }
            producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
            producer.commitTransaction();
        }
    }

    static void read() {
        var consumer = consumer(name + "-out", Map.of("group.protocol", "consumer", "isolation.level", "read_committed"));
        while (true) {
            for (var r : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println("read " + r.value() + " " + r.partition() + " " + r.offset() + " " + System.currentTimeMillis());
            }
        }
    }

    static KafkaProducer<String, String> producer(Map<String, String> more) {
        return new KafkaProducer<>(config(more), new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String topic, Map<String, String> more) {
        var config = config(more);
        config.putAll(Map.of("group.id", topic, "auto.offset.reset", "earliest"));
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    static Map<String, Object> config(Map<String, String> more) {
        var config = new HashMap<String, Object>(more);
        config.put("bootstrap.servers", address);
        var rack = System.getenv("CLIENT_RACK");
        if (rack != null) {
            config.put("client.rack", rack);
        }
        var password = System.getenv("SASL_PASSWORD");
        if (password != null) {
            config.putAll(Map.of("security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN", "sasl.jaas.config",
                "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"" + name + "\" password=\"" + password + "\";"));
        }
        return config;
    }
}
