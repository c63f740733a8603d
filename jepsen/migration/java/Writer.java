import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writer BOOTSTRAP TOPIC NAME PARTITIONS writes numbered records until its input ends, and prints the result of each. */
public final class Writer {
    public static void main(String[] args) throws Exception {
        Thread input = new Thread(() -> new java.util.Scanner(System.in).hasNext());
        input.start();
        // Batches of a few records keep five in flight after every pause.
        Map<String, Object> config = Map.of(
            "bootstrap.servers", args[0], "linger.ms", 0, "batch.size", 200, "delivery.timeout.ms", 600_000, "max.block.ms", 600_000);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int number = 0; input.isAlive(); number++) {
                String value = args[2] + " " + number;
                producer.send(new ProducerRecord<>(args[1], number % Integer.parseInt(args[3]), null, value), (stored, error) ->
                    System.out.println(error != null ? error : stored.partition() + " " + stored.offset() + " \"" + value + "\""));
                Thread.sleep(25);
            }
        }
    }
}
