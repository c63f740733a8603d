import java.io.IOException;
import java.util.Date;
import java.util.Map;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.DecoderFactory;
import org.apache.kafka.connect.data.Field;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.data.SchemaBuilder;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.data.Timestamp;
import org.apache.kafka.connect.errors.DataException;
import org.apache.kafka.connect.storage.Converter;

/**
 * Reads flat Avro records of the one schema in its config. It stands in for Confluent's converter, which is not on Maven Central,
 * and does less work than that: it asks no registry, and converts the schema once.
 */
public class OrderConverter implements Converter {
  /** The magic byte and the schema's id. */
  private static final int PREFIX = 5;

  private GenericDatumReader<GenericRecord> reader;
  private Schema schema;
  private BinaryDecoder decoder;
  private GenericRecord record;

  @Override
  public void configure(Map<String, ?> config, boolean isKey) {
    org.apache.avro.Schema avro = new org.apache.avro.Schema.Parser().parse((String) config.get("schema"));
    SchemaBuilder struct = SchemaBuilder.struct();
    for (org.apache.avro.Schema.Field field : avro.getFields()) {
      struct.field(field.name(), typeOf(field.schema()));
    }
    schema = struct.build();
    reader = new GenericDatumReader<>(avro);
  }

  private static Schema typeOf(org.apache.avro.Schema avro) {
    return switch (avro.getType()) {
      case BOOLEAN -> Schema.BOOLEAN_SCHEMA;
      case INT -> Schema.INT32_SCHEMA;
      case LONG -> avro.getLogicalType() == null ? Schema.INT64_SCHEMA : Timestamp.SCHEMA;
      case DOUBLE -> Schema.FLOAT64_SCHEMA;
      case STRING -> Schema.STRING_SCHEMA;
      case UNION -> Schema.OPTIONAL_STRING_SCHEMA;
      default -> throw new DataException("unsupported type " + avro);
    };
  }

  @Override
  public SchemaAndValue toConnectData(String topic, byte[] value) {
    decoder = DecoderFactory.get().binaryDecoder(value, PREFIX, value.length - PREFIX, decoder);
    try {
      record = reader.read(record, decoder);
    } catch (IOException e) {
      throw new DataException(e);
    }
    Struct struct = new Struct(schema);
    for (Field field : schema.fields()) {
      Object v = record.get(field.index());
      if (field.schema() == Timestamp.SCHEMA) {
        v = new Date((Long) v);
      } else if (v instanceof CharSequence) {
        v = v.toString();
      }
      struct.put(field, v);
    }
    return new SchemaAndValue(schema, struct);
  }

  @Override
  public byte[] fromConnectData(String topic, Schema schema, Object value) {
    throw new DataException("this converter only reads");
  }
}
