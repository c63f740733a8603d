import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.slf4j.LoggerFactory;

/** Errors ADDRESS ROLE TOPIC... is a client of ../error_states.py, which describes the roles and the output. */
public class Errors {
    public static void main(String[] args) throws Exception {
        if (!LoggerFactory.getLogger(KafkaConsumer.class).isWarnEnabled()) {
            throw new IllegalStateException("the client's warnings are not logged, so they cannot be counted");
        }
        Properties config = new Properties();
        config.putAll(Map.of("bootstrap.servers", args[0], "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN",
            "sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required username=app password=password;"));
        List<String> topics = List.of(args).subList(2, args.length);
        switch (args[1]) {
            case "consume" -> consume(config, topics, 0);
            case "overshoot" -> consume(config, topics, 1000);
            case "produce" -> produce(config, topics.getFirst());
            case "transact" -> transact(config, topics.getFirst());
            case "stream" -> stream(config, topics.getFirst());
            default -> throw new IllegalArgumentException("unknown role " + args[1]);
        }
    }

    /** Prints the total of requests, including those of the clients that a replaced stream thread has closed. */
    static void reportRequests(Supplier<Map<MetricName, ? extends Metric>> metrics) {
        Map<Metric, Double> totals = new HashMap<>();
        new Thread(() -> {
            while (true) {
                metrics.get().forEach((name, metric) -> {
                    if (name.name().equals("request-total") && !name.tags().containsKey("node-id")) {
                        totals.put(metric, (Double) metric.metricValue());
                    }
                });
                System.out.println("requests " + totals.values().stream().mapToLong(Double::longValue).sum());
                sleep(200);
            }
        }).start();
    }

    static void sleep(long millis) {
        try {
            Thread.sleep(millis);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    static void reportOutcome(Exception error) {
        System.out.println(error == null ? "ready" : "WARN " + error);
    }

    static void consume(Properties config, List<String> topics, long offset) {
        config.put("auto.offset.reset", "none");
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        reportRequests(consumer::metrics);
        consumer.assign(topics.stream().map(topic -> new TopicPartition(topic, 0)).toList());
        consumer.assignment().forEach(partition -> consumer.seek(partition, offset));
        Set<String> unread = new HashSet<>(topics);
        while (true) {
            try {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> unread.remove(record.topic()));
                if (unread.isEmpty()) {
                    reportOutcome(null);
                }
            } catch (KafkaException e) {
                reportOutcome(e);
                if (e instanceof OffsetOutOfRangeException) {
                    reportOutcome(null);
                }
            }
        }
    }

    static KafkaProducer<String, String> producer(Properties config) {
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        reportRequests(producer::metrics);
        return producer;
    }

    static void produce(Properties config, String topic) {
        var producer = producer(config);
        while (true) {
            sleep(100);
            producer.send(new ProducerRecord<>(topic, "value"), (metadata, error) -> reportOutcome(error));
        }
    }

    static void transact(Properties config, String topic) {
        config.put("transactional.id", topic);
        var producer = producer(config);
        producer.initTransactions();
        while (true) {
            sleep(100);
            try {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>(topic, "value"));
                producer.commitTransaction();
                reportOutcome(null);
            } catch (KafkaException | IllegalStateException e) {
                reportOutcome(e);
            }
        }
    }

    static void stream(Properties config, String topic) throws Exception {
        String state = Files.createTempDirectory(Path.of(System.getenv("STATE_DIRECTORY")), "state").toString();
        config.putAll(Map.of("application.id", topic, "group.protocol", "streams", "state.dir", state, "dsl.store.suppliers.class",
            "org.apache.kafka.streams.state.BuiltInDslStoreSuppliers$InMemoryDslStoreSuppliers"));
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(topic, Consumed.with(Serdes.String(), Serdes.String())).groupByKey().count();
        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.setUncaughtExceptionHandler(e -> StreamThreadExceptionResponse.REPLACE_THREAD);
        streams.start();
        reportRequests(streams::metrics);
        reportOutcome(null);
    }
}
