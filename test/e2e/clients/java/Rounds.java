import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Rounds is the producer of ../rounds, which describes its arguments. */
public class Rounds {
    public static void main(String[] args) throws Exception {
        String topic = args[2];
        List<String> values = Files.readAllLines(Path.of(args[3]));
        int records = Integer.parseInt(args[4]);
        long periodNanos = 1000 * Long.parseLong(args[5]);
        boolean hasKeys = args[6].equals("keys");
        boolean waits = !args[7].equals("none");
        boolean commits = args[7].equals("commit");
        int instances = Integer.parseInt(args[8]);

        var config = new HashMap<String, Object>(Map.of("bootstrap.servers", args[0], "client.id", args[1]));
        for (String setting : List.of(args).subList(9, args.length)) {
            String[] keyAndValue = setting.split("=", 2);
            config.put(keyAndValue[0], keyAndValue[1]);
        }
        if (commits) {
            config.put("transactional.id", topic);
        }
        var producers = new ArrayList<KafkaProducer<String, String>>();
        for (int i = 0; i < instances; i++) {
            var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
            if (commits) {
                producer.initTransactions();
            }
            producer.partitionsFor(topic);
            producers.add(producer);
        }
        long sent = 0;
        for (long due = System.nanoTime(); ; due += periodNanos) {
            LockSupport.parkNanos(due - System.nanoTime());
            long began = System.nanoTime();
            if (commits) {
                producers.getFirst().beginTransaction();
            }
            for (int i = 1; i <= records; i++, sent++) {
                boolean isTimed = !waits && i == records;
                var record = new ProducerRecord<>(topic, hasKeys ? Long.toString(sent) : null, values.get((int) (sent % values.size())));
                producers.get((int) (sent % instances)).send(record, (stored, error) -> {
                    exitOn(error);
                    if (isTimed) {
                        printSince(began);
                    }
                });
            }
            if (commits) {
                producers.getFirst().commitTransaction();
            } else if (waits) {
                producers.forEach(KafkaProducer::flush);
            }
            if (waits) {
                printSince(began);
            }
        }
    }

    static void printSince(long began) {
        System.out.println((System.nanoTime() - began) / 1000);
    }

    static void exitOn(Exception error) {
        if (error != null) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }
}
