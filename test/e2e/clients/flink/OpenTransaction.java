import java.util.Map;

import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** OpenTransaction PARTITION leaves a transaction open in the topic orders, which holds back the partition's read_committed consumers. */
public class OpenTransaction {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config =
            Map.of("bootstrap.servers", System.getenv("BOOTSTRAP"), "transactional.id", "open", "transaction.timeout.ms", 900_000);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>("orders", Integer.valueOf(args[0]), null, "aborted")).get();
        Runtime.getRuntime().halt(0);
    }
}
