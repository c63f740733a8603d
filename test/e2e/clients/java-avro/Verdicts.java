import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Verdicts PAIRS checks the lines of avro_pairs.go: a reader, a writer, whether they are compatible, and the canonical reader. */
public class Verdicts {
    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        int pairs = 0, compatible = 0, differences = 0;
        for (String line; (line = input.readLine()) != null; pairs++) {
            String[] fields = line.split("\t");
            Schema reader = new Schema.Parser().parse(fields[0]), writer = new Schema.Parser().parse(fields[1]);
            boolean verdict = canRead(reader, writer, new HashSet<>());
            compatible += verdict ? 1 : 0;
            boolean agree = verdict == Boolean.parseBoolean(fields[2]) && reader.toString().equals(fields[3]);
            if (!agree && differences++ < 3) {
                System.out.printf("cpnode:%n%s%nJava:%n%s%n%s%n%n", line.replace('\t', '\n'), verdict, reader);
            }
        }
        System.out.printf("%d pairs, %d compatible, %d differences%n", pairs, compatible, differences);
        boolean balanced = compatible > pairs / 5 && compatible < pairs * 4 / 5;
        System.exit(pairs == Integer.parseInt(args[0]) && balanced && differences == 0 ? 0 : 1);
    }

    /**
     * Asks Java about the pair, and separately about the fields of records. Within one call, Java assumes that a pair
     * which it is still checking is compatible, and keeps the conclusions even if that turns out to be false.
     */
    static boolean canRead(Schema reader, Schema writer, Set<List<String>> askedRecords) {
        var result = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer);
        if (result.getType() != SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE) {
            return false;
        }
        boolean records = reader.getType() == Schema.Type.RECORD && writer.getType() == Schema.Type.RECORD;
        if (!records || !askedRecords.add(List.of(reader.getFullName(), writer.getFullName()))) {
            return true;
        }
        for (Schema.Field field : reader.getFields()) {
            Schema.Field written = SchemaCompatibility.lookupWriterField(writer, field);
            if (written != null && !canRead(field.schema(), written.schema(), askedRecords)) {
                return false;
            }
        }
        return true;
    }
}
