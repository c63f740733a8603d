import java.io.IOException;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/** Mover ADDR producer|classic|consumer|share|streams [PROPERTIES] is an application that is migrated, until SIGTERM. */
public class Mover {
    static final CountDownLatch stop = new CountDownLatch(1);
    static final Properties config = new Properties();

    public static void main(String[] args) throws IOException {
        if (args.length > 2) {
            config.load(new StringReader(Files.readString(Path.of(args[2]))));
        }
        config.put("bootstrap.servers", args[0]);
        var main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stop.countDown();
            try {
                main.join();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }));
        try {
            switch (args[1]) {
                case "producer" -> produce();
                case "streams" -> stream();
                case "share" -> share();
                default -> consume(args[1]);
            }
        } catch (Exception e) {
            System.out.println("error " + e);
        }
    }

    /** Sends numbers that no earlier run has sent. */
    static void produce() throws InterruptedException {
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (long n = System.currentTimeMillis(); !stop.await(5, TimeUnit.MILLISECONDS); n++) {
                var number = Long.toString(n);
                producer.send(new ProducerRecord<>("orders", number, number), (sent, error) ->
                    System.out.println(error == null ? "sent " + number : "error " + error));
            }
        }
    }

    static void consume(String protocol) {
        config.putAll(Map.of("group.id", protocol, "group.protocol", protocol, "auto.offset.reset", "earliest"));
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (stop.getCount() > 0) {
                consumer.poll(Duration.ofMillis(200)).forEach(r -> System.out.println("read " + r.value()));
            }
        }
    }

    static void share() {
        config.put("group.id", "share");
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("jobs"));
            while (stop.getCount() > 0) {
                consumer.poll(Duration.ofMillis(200)).forEach(r -> System.out.println("read " + r.value()));
            }
        }
    }

    /** Writes "NUMBER DIGIT COUNT": each number, and how many so far end in its digit. The counts are restored from a changelog. */
    static void stream() throws InterruptedException {
        config.putAll(Map.of("application.id", "streams", "processing.guarantee", "exactly_once_v2",
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
            "statestore.cache.max.bytes", 0));
        var builder = new StreamsBuilder();
        builder.<String, String>stream("orders")
            .groupBy((key, number) -> number.substring(number.length() - 1))
            .<String>aggregate(() -> "- - 0", Mover::count, Materialized.as(Stores.inMemoryKeyValueStore("counts")))
            .toStream()
            .to("counted");
        var streams = new KafkaStreams(builder.build(), config);
        streams.setStateListener((state, before) -> System.out.println(state == KafkaStreams.State.ERROR ? "error" : state));
        streams.start();
        stop.await();
        streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
    }

    static String count(String digit, String number, String last) {
        return number + " " + digit + " " + (Long.parseLong(last.split(" ")[2]) + 1);
    }
}
