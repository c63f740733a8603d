import java.time.Duration;
import java.time.Instant;
import java.time.LocalTime;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Copier BOOTSTRAP ID GROUP SOURCE SINK PARTITIONS copies records in transactions until it is killed. copier.go explains
 * its settings, and foreign.go its output.
 */
public class Copier {
    static final Random random = new Random();
    static String bootstrap, id, group, source, sink;
    static int partitions, number;

    public static void main(String[] args) throws InterruptedException {
        bootstrap = args[0];
        id = args[1];
        group = args[2];
        source = args[3];
        sink = args[4];
        partitions = Integer.parseInt(args[5]);
        while (true) {
            var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrap, "client.id", "copier",
                "transactional.id", id, "transaction.timeout.ms", 6000, "request.timeout.ms", 3000, "delivery.timeout.ms", 6000,
                "max.block.ms", 10000, "linger.ms", 0, "retry.backoff.ms", 50), new StringSerializer(), new StringSerializer());
            var consumer = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", bootstrap, "group.id", group,
                "enable.auto.commit", false, "auto.offset.reset", "earliest", "isolation.level", "read_committed",
                "session.timeout.ms", 4000, "heartbeat.interval.ms", 300, "max.poll.interval.ms", 6000, "max.poll.records", 3,
                "max.partition.fetch.bytes", 8000), new StringDeserializer(), new StringDeserializer());
            try {
                producer.initTransactions();
                consumer.subscribe(List.of(source));
                while (true) {
                    var records = consumer.poll(Duration.ofSeconds(1));
                    if (!records.isEmpty() && !copy(producer, consumer, records)) {
                        producer.abortTransaction();
                        System.out.println("aborted");
                        records.partitions().forEach(p -> consumer.seek(p, records.records(p).get(0).offset()));
                    }
                }
            } catch (KafkaException | IllegalStateException e) {
                failed(e);
            }
            producer.close(Duration.ZERO);
            consumer.close(CloseOptions.timeout(Duration.ofSeconds(1)));
        }
    }

    /** Returns false if the transaction is to be aborted. After a fatal error the abort throws. */
    static boolean copy(KafkaProducer<String, String> producer, KafkaConsumer<String, String> consumer,
            ConsumerRecords<String, String> records) throws InterruptedException {
        String txn = id + "." + ProcessHandle.current().pid() + "." + ++number;
        producer.beginTransaction();
        try {
            var sent = new ArrayList<Future<?>>();
            for (var r : records) {
                String ballast = random.nextDouble() < 0.1 ? "x".repeat(2048) : "";
                sent.add(producer.send(new ProducerRecord<>(sink, random.nextInt(partitions), null,
                    txn + " " + r.partition() + " " + r.value() + " " + ballast)));
            }
            for (var response : sent) {
                response.get();
            }
            long since = now();
            producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            Thread.sleep(80);
            if (random.nextDouble() < 0.2) {
                return false;
            }
            System.out.println("committing " + txn + " " + records.count() + " " + since + " " + now());
            producer.commitTransaction();
            System.out.println("committed " + txn + " " + now());
            return true;
        } catch (KafkaException | ExecutionException e) {
            failed(e);
            return false;
        }
    }

    static void failed(Exception e) {
        System.out.println("failed");
        System.err.println(LocalTime.now() + " " + e + (e.getCause() == null ? "" : ": " + e.getCause()));
    }

    static long now() {
        return ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
    }
}
