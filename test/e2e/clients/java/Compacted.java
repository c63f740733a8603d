import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Compacted ADDR FILE prints the reads that ../reads.sh describes. Each lasts until the position is at the end, as in Kafka Streams. */
public class Compacted {
    public static void main(String[] args) throws Exception {
        for (String line : Files.readAllLines(Path.of(args[1]))) {
            String[] read = line.split(" ");
            Map<String, Object> config = Map.of("bootstrap.servers", args[0], "isolation.level", read[5], "auto.offset.reset", "none",
                "max.partition.fetch.bytes", 4096, "fetch.max.wait.ms", 100);
            try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                List<TopicPartition> partitions = consumer.partitionsFor(read[1]).stream().map(p -> new TopicPartition(p.topic(), p.partition())).toList();
                consumer.assign(partitions);
                long from = Long.parseLong(read[3]);
                for (TopicPartition p : partitions) {
                    consumer.seek(p, read[2].equals("time") ? consumer.offsetsForTimes(Map.of(p, from)).get(p).offset() : from);
                }
                Map<TopicPartition, Long> ends = consumer.endOffsets(partitions);
                while (partitions.stream().anyMatch(p -> consumer.position(p) < ends.get(p))) {
                    consumer.poll(Duration.ofMillis(100)).forEach(r -> print(read[0], r));
                }
            }
        }
    }

    static void print(String read, ConsumerRecord<String, String> r) {
        StringBuilder line = new StringBuilder(read + " " + r.partition() + " " + r.offset() + " " + r.timestamp() + " " + r.key() + "=" + r.value());
        r.headers().forEach(h -> line.append(" " + h.key() + ":" + new String(h.value())));
        System.out.println(line);
    }
}
