import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Member ADDR GROUP classic|uniform|range SUBSCRIPTION [INSTANCE] is a member of ../groups, until SIGTERM. */
public class Member {
    static volatile boolean stopped;

    public static void main(String[] args) {
        var config = new Properties();
        config.put("bootstrap.servers", args[0]);
        config.put("group.id", args[1]);
        config.put("auto.offset.reset", "earliest");
        if (!args[2].equals("classic")) {
            config.put("group.protocol", "consumer");
            config.put("group.remote.assignor", args[2]);
        }
        if (args.length > 4) {
            config.put("group.instance.id", args[4]);
        }
        var main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopped = true;
            try {
                main.join();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }));
        var listener = new ConsumerRebalanceListener() {
            public void onPartitionsAssigned(Collection<TopicPartition> partitions) { say("gets", partitions); }
            public void onPartitionsRevoked(Collection<TopicPartition> partitions) { say("gives", partitions); }
            public void onPartitionsLost(Collection<TopicPartition> partitions) { say("loses", partitions); }
        };
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            if (args[3].startsWith("^")) {
                consumer.subscribe(new SubscriptionPattern(args[3]), listener);
            } else {
                consumer.subscribe(List.of(args[3].split(",")), listener);
            }
            while (!stopped) {
                consumer.poll(Duration.ofMillis(200)).forEach(r -> System.out.println("record " + r.topic() + "/" + r.partition() + " " + r.offset()));
            }
        }
    }

    static void say(String what, Collection<TopicPartition> partitions) {
        var now = Instant.now();
        partitions.forEach(p -> System.out.printf("%s %s/%d %d%06d%n", what, p.topic(), p.partition(), now.getEpochSecond(), now.getNano() / 1000));
    }
}
