import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;

/** Failover is one client of ../failover, which describes the arguments, the commands and the events. */
public class Failover {
    static final Duration POLL = Duration.ofMillis(200);
    static int partitions, intervalMs;

    final String role, name, topic;
    final Properties config = new Properties();
    final CountDownLatch stop = new CountDownLatch(1);

    public static void main(String[] args) throws Exception {
        partitions = Integer.parseInt(args[1]);
        intervalMs = Integer.parseInt(args[2]);
        var running = new ArrayList<Failover>();
        var commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = commands.readLine()) != null; ) {
            if (line.equals("stop")) {
                running.forEach(client -> client.stop.countDown());
                running.clear();
                continue;
            }
            var client = new Failover(args[0], List.of(line.split("\t")));
            running.add(client);
            new Thread(client::run).start();
        }
        Runtime.getRuntime().halt(0);
    }

    Failover(String address, List<String> fields) {
        role = fields.get(0);
        name = fields.get(1);
        topic = fields.get(2);
        config.put("bootstrap.servers", address);
        for (String setting : fields.subList(3, fields.size())) {
            String[] keyAndValue = setting.split("=", 2);
            config.put(keyAndValue[0], keyAndValue[1]);
        }
    }

    void run() {
        try {
            switch (role) {
                case "producer" -> produce();
                case "transactions" -> transact();
                case "classic", "consumer" -> consume();
                case "share" -> share();
                case "streams" -> stream();
                default -> throw new IllegalArgumentException("unknown role " + role);
            }
        } catch (InterruptedException | RuntimeException e) {
            report("error " + e);
        }
        report("stopped");
    }

    void report(String event) {
        System.out.println(name + " " + event.replace('\n', ' '));
    }

    void reportResult(int partition, String number, Exception error) {
        report(error == null ? "done " + partition + " " + number : "failed " + partition + " " + number + " " + error);
    }

    void reportDeliveries(ConsumerRecords<String, String> records) {
        records.forEach(r -> reportResult(r.partition(), r.value(), null));
    }

    /** Returns false once the client must stop. */
    boolean awaitInterval() throws InterruptedException {
        return !stop.await(intervalMs, TimeUnit.MILLISECONDS);
    }

    void produce() throws InterruptedException {
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int n = 0; awaitInterval(); n++) {
                for (int p = 0; p < partitions; p++) {
                    var record = new ProducerRecord<String, String>(topic, p, null, Integer.toString(n));
                    producer.send(record, (stored, error) -> reportResult(record.partition(), record.value(), error));
                }
            }
        }
    }

    void transact() throws InterruptedException {
        config.put("transactional.id", name);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            for (int n = 0; awaitInterval(); n++) {
                String number = Integer.toString(n);
                KafkaException error = commit(producer, number);
                for (int p = 0; p < partitions; p++) {
                    reportResult(p, number, error);
                }
            }
        }
    }

    /** Returns the reason if the transaction was aborted, and otherwise null. */
    KafkaException commit(KafkaProducer<String, String> producer, String number) {
        producer.beginTransaction();
        try {
            for (int p = 0; p < partitions; p++) {
                producer.send(new ProducerRecord<>(topic, p, null, number));
            }
            try {
                producer.commitTransaction();
            } catch (TimeoutException e) { // the outcome is unknown, so the library forbids an abort
                producer.commitTransaction();
            }
            return null;
        } catch (KafkaException e) {
            producer.abortTransaction();
            return e;
        }
    }

    void consume() {
        config.put("group.id", name);
        config.put("group.protocol", role);
        config.put("auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
                @Override
                public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
                    report("assigned");
                }

                @Override
                public void onPartitionsRevoked(Collection<TopicPartition> revoked) {}
            });
            while (stop.getCount() > 0) {
                reportDeliveries(consumer.poll(POLL));
            }
        }
    }

    void share() {
        config.put("group.id", name);
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (stop.getCount() > 0) {
                reportDeliveries(consumer.poll(POLL));
            }
        }
    }

    void stream() throws InterruptedException {
        config.put("application.id", name);
        config.put("group.protocol", "streams");
        var builder = new StreamsBuilder();
        builder.stream(topic, Consumed.with(Serdes.String(), Serdes.String())).process(DeliveryReporter::new);
        try (var streams = new KafkaStreams(builder.build(), config)) {
            streams.setStateListener((state, previous) -> {
                if (state == KafkaStreams.State.RUNNING) {
                    report("assigned");
                } else if (state == KafkaStreams.State.ERROR) {
                    report("error the application has shut down");
                }
            });
            streams.start();
            stop.await();
        }
    }

    class DeliveryReporter extends ContextualProcessor<String, String, Void, Void> {
        @Override
        public void process(Record<String, String> record) {
            reportResult(context().recordMetadata().orElseThrow().partition(), record.value(), null);
        }
    }
}
