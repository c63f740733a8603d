package registry_test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

const (
	validateKeys   = "confluent.key.schema.validation=true"
	validateValues = "confluent.value.schema.validation=true"
	valueStrategy  = "confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject."
)

func (c *cluster) createWith(topic string, settings ...string) {
	config := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		config[key] = &value
	}
	_, err := kadm.NewClient(c.kafka()).CreateTopic(c.t.Context(), 1, -1, config, topic)
	require.NoError(c.t, err)
}

// frames registers a schema. It returns the two ways in which a record can name it.
func (c client) frames(subject, typ, schema string) (byID, byGUID []byte) {
	var registered struct {
		ID   uint32
		GUID string
	}
	c.ok("POST /subjects/"+subject+"/versions", map[string]string{"schemaType": typ, "schema": schema})
	require.NoError(c.t, json.Unmarshal([]byte(c.ok("GET /subjects/"+subject+"/versions/latest", nil)), &registered))
	guid, err := hex.DecodeString(strings.ReplaceAll(registered.GUID, "-", ""))
	require.NoError(c.t, err)
	return slices.Clip(binary.BigEndian.AppendUint32([]byte{0}, registered.ID)), slices.Clip(append([]byte{1}, guid...))
}

func avroNamed(name string) string {
	return `{"type": "record", "name": "` + name + `", "namespace": "shop", "fields": []}`
}

func produceRequest(t testing.TB, topic string, codec kgo.CompressionCodec, records []kmsg.Record) *kmsg.ProduceRequest {
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: int32(len(records) - 1), NumRecords: int32(len(records)), FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
	}
	for i, r := range records {
		r.OffsetDelta = int32(i)
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		batch.Records = r.AppendTo(batch.Records)
	}
	compressor, err := kgo.DefaultCompressor(codec)
	require.NoError(t, err)
	if compressor != nil {
		compressed, used := compressor.Compress(new(bytes.Buffer), batch.Records)
		batch.Records = compressed
		batch.Attributes = int16(used)
	}
	encoded := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(encoded[8:], uint32(len(encoded)-12))
	binary.BigEndian.PutUint32(encoded[17:], crc32.Checksum(encoded[21:], crc32.MakeTable(crc32.Castagnoli)))
	topics := []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: encoded}}}}
	return &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 30_000, Topics: topics}
}

// producer sends each batch once, to one broker.
type producer struct {
	t     testing.TB
	conn  net.Conn
	codec kgo.CompressionCodec
}

func newProducer(t testing.TB, addr string) *producer {
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return &producer{t: t, conn: conn, codec: kgo.NoCompression()}
}

func (p *producer) encode(topic string, records ...kmsg.Record) []byte {
	return kmsg.NewRequestFormatter().AppendRequest(nil, produceRequest(p.t, topic, p.codec, records), 0)
}

func (p *producer) send(request []byte) kmsg.ProduceResponseTopicPartition {
	_, err := p.conn.Write(request)
	require.NoError(p.t, err)
	var size uint32
	require.NoError(p.t, binary.Read(p.conn, binary.BigEndian, &size))
	frame := make([]byte, size)
	_, err = io.ReadFull(p.conn, frame)
	require.NoError(p.t, err)
	response := kmsg.ProduceResponse{Version: 8}
	require.NoError(p.t, response.ReadFrom(frame[4:]))
	return response.Topics[0].Partitions[0]
}

func (p *producer) accepts(topic string, records ...kmsg.Record) (offset int64) {
	p.t.Helper()
	result := p.send(p.encode(topic, records...))
	require.NoError(p.t, kerr.ErrorForCode(result.ErrorCode), *cmp.Or(result.ErrorMessage, new("")))
	return result.BaseOffset
}

// rejects expects the last record to be the only invalid one.
func (p *producer) rejects(topic, reason string, records ...kmsg.Record) {
	p.t.Helper()
	result := p.send(p.encode(topic, records...))
	require.ErrorIs(p.t, kerr.ErrorForCode(result.ErrorCode), kerr.InvalidRecord)
	require.Len(p.t, result.ErrorRecords, 1)
	require.EqualValues(p.t, len(records)-1, result.ErrorRecords[0].RelativeOffset)
	require.Contains(p.t, *result.ErrorMessage, reason)
}

func valued(frame []byte, rest ...byte) kmsg.Record {
	return kmsg.Record{Value: slices.Concat(frame, rest)}
}

func withHeader(r kmsg.Record, part string, frame []byte) kmsg.Record {
	r.Headers = append(slices.Clip(r.Headers), kmsg.Header{Key: "__" + part + "_schema_id", Value: frame})
	return r
}

func TestSchemaIDsAreValidated(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.createWith("orders", validateKeys, validateValues)
	c.createWith("plain")
	p := newProducer(t, c.node.Addresses().Kafka.Advertised)
	p.rejects("orders", "id 1 is not registered under the subject orders-value", valued([]byte{0, 0, 0, 0, 1}))

	order, orderGUID := c.frames("orders-value", "AVRO", avroNamed("Order"))
	key, keyGUID := c.frames("orders-key", "AVRO", `"string"`)
	text := kmsg.Record{Value: []byte("plain text")}
	valid := []kmsg.Record{
		valued(order), {Key: key, Value: order}, {Key: key}, {}, withHeader(text, "value", orderGUID), withHeader(text, "value", order),
		withHeader(kmsg.Record{Key: []byte{}}, "key", keyGUID), withHeader(kmsg.Record{}, "value", nil),
	}
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}
	for i, codec := range codecs {
		p.codec = codec
		require.EqualValues(t, i*len(valid), p.accepts("orders", valid...), "a rejected batch stores nothing")
		for _, bad := range []struct {
			reason string
			record kmsg.Record
		}{
			{"the value has no schema id", text},
			{"the value has no schema id", kmsg.Record{Value: []byte{}}},
			{"the value has no schema id", valued(order[:4])},
			{"the value has no schema id", valued(orderGUID)},
			{"the value has no schema id", withHeader(valued(order), "value", nil)},
			{"the key has no schema id", kmsg.Record{Key: []byte("k"), Value: []byte("v")}},
			{"id 2 is not registered under the subject orders-value", valued(key)},
			{"id 1 is not registered under the subject orders-key", kmsg.Record{Key: order}},
			{"the value's schema GUID", withHeader(withHeader(valued(order), "value", orderGUID), "value", keyGUID)},
		} {
			p.rejects("orders", bad.reason, append(slices.Clip(valid), bad.record)...)
		}
	}
	p.accepts("plain", text)

	c.ok("DELETE /subjects/orders-value", nil)
	p.accepts("orders", valued(order))
	c.ok("DELETE /subjects/orders-value?permanent=true", nil)
	p.rejects("orders", "not registered", valued(order))
	c.ok("PUT /config/orders-value", `{"alias": "orders-key"}`)
	p.accepts("orders", valued(key))
}

func TestRecordNameStrategies(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.createWith("shared", validateValues, valueStrategy+"RecordNameStrategy")
	c.createWith("own", validateValues, valueStrategy+"TopicRecordNameStrategy")
	p := newProducer(t, c.node.Addresses().Kafka.Advertised)
	const proto = `syntax = "proto3"; package shop; message Cart { map<string, string> tags = 1; message Item {} } message Refund {}`
	for topic, prefix := range map[string]string{"shared": "", "own": "own-"} {
		avro, _ := c.frames(prefix+"shop.Order", "AVRO", avroNamed("Order"))
		titled, _ := c.frames(prefix+"Visit", "JSON", `{"title": "Visit", "type": "object"}`)
		c.frames(prefix+"shop.Cart.Item", "PROTOBUF", proto)
		message, messageGUID := c.frames(prefix+"shop.Refund", "PROTOBUF", proto)
		valid := []kmsg.Record{
			valued(avro, 1), valued(avro, 2), valued(titled, '{', '}'), valued(message, 2, 2, 9),
			valued(message, 4, 0, 0), valued(message, 4, 0, 2), // the nested message, without and with the map's entry
			withHeader(valued([]byte{}), "value", append(messageGUID, 2, 2)),
		}
		p.accepts(topic, valid...)

		misnamed, _ := c.frames(prefix+"shop.Other", "AVRO", avroNamed("Invoice"))
		byTopic, _ := c.frames(topic+"-value", "AVRO", `"string"`)
		for _, bad := range []kmsg.Record{valued(misnamed), valued(byTopic), valued(message, 0), valued(message, 2, 8), valued(message)} {
			p.rejects(topic, "record name", append(slices.Clip(valid), bad)...)
		}
	}
	onlyShared, _ := c.frames("shop.Parcel", "AVRO", avroNamed("Parcel"))
	p.rejects("own", "of the topic and its record name", valued(onlyShared))
}

func TestABrokerWithoutDisksOrRegistryValidates(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.createWith("orders", validateValues)
	config := server.BrokerConfig{Config: c.config, ControlPlane: api.DefaultClientConfig("http://" + c.node.Addresses().HTTP.Advertised)}
	config.Registry = nil
	config.SchemaRegistry = server.SchemaRegistry{}
	b, err := server.StartBroker(t.Context(), config)
	require.NoError(t, err)
	defer b.Close()
	require.NoError(t, b.WaitReady(t.Context()))
	p := newProducer(t, b.Addresses().Kafka.Advertised)
	c.ok("PUT /config", `{"compatibility": "NONE"}`)

	var frame []byte
	for i := range 4 {
		// The broker has not read the schema yet. It stops noting such records after a few, and must still find the last one.
		frame, _ = c.frames("orders-value", "AVRO", avroNamed(fmt.Sprint("Order", i)))
		records := slices.Repeat([]kmsg.Record{valued(frame)}, 100)
		if i%2 == 0 {
			p.rejects("orders", "no schema id", append(records, valued([]byte("plain text")))...)
		}
		p.accepts("orders", records...)
	}

	if testing.Short() {
		return // the rest waits for the broker's patience
	}
	require.NoError(t, c.node.Close())
	result := p.send(p.encode("orders", valued([]byte{0, 0, 0, 0, 99})))
	require.True(t, kerr.IsRetriable(kerr.ErrorForCode(result.ErrorCode)), "the registry cannot tell, but got %d", result.ErrorCode)
}

func TestUnknownIDsAreRetriableWhileTheSchemasAreInTheTrash(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.createWith("orders", validateValues)
	order, _ := c.frames("orders-value", "AVRO", avroNamed("Order"))
	p := newProducer(t, c.node.Addresses().Kafka.Advertised)
	unknown := valued([]byte{0, 0, 0, 0, 99})
	p.rejects("orders", "not registered", unknown)
	plane := c.node.Plane()
	topic, err := plane.DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: registry.Topic})
	require.NoError(t, err)
	deletion := &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{topic.TopicID}}
	_, err = plane.TrashTopics(t.Context(), deletion)
	require.NoError(t, err)

	for _, r := range []kmsg.Record{unknown, valued(order)} { // the first makes the broker notice the deletion
		result := p.send(p.encode("orders", r))
		require.ErrorIs(t, kerr.ErrorForCode(result.ErrorCode), kerr.NotEnoughReplicas)
		require.Contains(t, *result.ErrorMessage, "cpnode topic undelete "+topic.TopicID.String())
	}
	p.rejects("orders", "no schema id", valued([]byte("plain text")))

	_, err = topicadmin.Undelete(t.Context(), plane, topic.TopicID, registry.Topic)
	require.NoError(t, err)
	p.accepts("orders", valued(order))
	p.rejects("orders", "not registered", unknown)

	deletion.Now = true
	_, err = plane.TrashTopics(t.Context(), deletion)
	require.NoError(t, err)
	p.rejects("orders", "not registered", unknown)
	p.rejects("orders", "not registered", valued(order))
}
