package server_test

import (
	"encoding/binary"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestSearchIsRightOrReportsWhatItOmits(t *testing.T) {
	for name, test := range map[string]func(page){
		"large records": testSearchingLargeRecords, "numbers": testSearchingNumbers, "schemas": testSearchingWithSchemas,
		"time range": testSearchingATimeRange, "first offsets": testFindingFirstOffsets, "changing topic": testFollowingAChangingTopic,
	} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				test(page{Bed: t, server: t.StartReadyNode(actionsConfig(t))})
			})
		})
	}
}

// fillTopic creates a topic with one partition and the given records.
func fillTopic(t *testbed.Bed, s *server.Server, topic string, records ...*kgo.Record) {
	createTopic(t, s, topic, 1, inBucket)
	client := kafkaClient(t, s, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchMaxBytes(8<<20))
	require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
}

// searchAll returns the offsets of all matches, and the total of the records that were not searched.
func searchAll(t *testbed.Bed, s *server.Server, r console.RecordsRequest) (offsets []int64, unsearched console.Unsearched) {
	for {
		page := browse(t, s, r)
		for _, record := range page.Records {
			offsets = append(offsets, record.Offset)
		}
		unsearched.Add(page.Unsearched)
		if r.Ranges = page.Rest; len(r.Ranges) == 0 {
			return offsets, unsearched
		}
	}
}

func (p page) requireMatches(r console.RecordsRequest, offsets ...int64) {
	p.Helper()
	found, unsearched := searchAll(p.Bed, p.server, r)
	require.Equal(p, offsets, found, "%q in field %q", r.Filter, r.Field)
	require.Zero(p, unsearched)
}

func testSearchingLargeRecords(p page) {
	padded := func(bytes int) *kgo.Record {
		return kgo.StringRecord(`{"padding": "` + strings.Repeat("x", bytes) + `", "order": {"id": 7}}`)
	}
	tagged := &kgo.Record{}
	for i := range 1000 {
		tagged.Headers = append(tagged.Headers, kgo.RecordHeader{Key: fmt.Sprint("h", i), Value: []byte("v")})
	}
	fillTopic(p.Bed, p.server, "large", padded(20_000), tagged)
	p.requireMatches(console.RecordsRequest{Topic: "large", Field: "order.id", Filter: "7"}, 0)
	p.requireMatches(console.RecordsRequest{Topic: "large", Field: "header.h999", Filter: "v"}, 1)

	fillTopic(p.Bed, p.server, "huge", padded(5<<20), padded(0))
	want := console.Unsearched{Records: 1, Reason: "a key, a value or the headers exceed 4 MiB"}
	offsets, unsearched := searchAll(p.Bed, p.server, console.RecordsRequest{Topic: "huge", Field: "order.id", Filter: "7"})
	require.Equal(p, []int64{1}, offsets)
	require.Equal(p, want, unsearched)
	export := askConsole[console.Export](p.Bed, p.server, "export", fields{"topic": "huge", "field": "order.id", "filter": "7"})
	require.Equal(p, want, export.Unsearched)
}

func testSearchingNumbers(p page) {
	long := func(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
	fillTopic(p.Bed, p.server, "numbers",
		&kgo.Record{Key: long(-42)[4:], Value: long(1769846400000)},
		&kgo.Record{Key: long(-42), Value: long(int64(math.Float64bits(2.5)))},
		&kgo.Record{Value: long(1<<53 + 1), Headers: []kgo.RecordHeader{{Key: "try", Value: long(3)[4:]}}},
		kgo.StringRecord("from -42 to 0"))
	search := func(field, filter string) console.RecordsRequest {
		return console.RecordsRequest{Topic: "numbers", Field: field, Filter: filter}
	}
	p.requireMatches(search("", "-42"), 0, 1, 3)
	p.requireMatches(search("key", "-42"), 0, 1)
	p.requireMatches(search("value", "-42"))
	p.requireMatches(search("", "1769846400000"), 0)
	p.requireMatches(search("", "2.5"), 1)
	p.requireMatches(search("", "9007199254740993"), 2)
	p.requireMatches(search("", "9007199254740992"))
	p.requireMatches(search("header.try", "3"), 2)
}

// avroOrder encodes a record of orderSchema with optionalField, whose schema has the id 1.
func avroOrder(id int64, note string) *kgo.Record {
	value := binary.AppendVarint([]byte{0, 0, 0, 0, 1}, id)
	value = binary.AppendVarint(value, int64(len(note)))
	return kgo.SliceRecord(append(value, note...))
}

// manyOrders returns more records than the search decodes at a time. Every thousandth record has the note "fragile".
func manyOrders() (records []*kgo.Record) {
	for id := range int64(5000) {
		note := "ordinary"
		if id%1000 == 0 {
			note = "fragile"
		}
		records = append(records, avroOrder(id, note))
	}
	return records
}

func testSearchingWithSchemas(p page) {
	schema := fields{"subject": "orders-value", "type": "AVRO", "text": fmt.Sprintf(orderSchema, optionalField)}
	p.do("register-schema", schema, "")
	fillTopic(p.Bed, p.server, "orders", append(manyOrders(), avroOrder(123456, strings.Repeat("x", 20_000)))...)
	p.requireMatches(console.RecordsRequest{Topic: "orders", Filter: "123456"}, 5000)
	p.requireMatches(console.RecordsRequest{Topic: "orders", Field: "id", Filter: "4321"}, 4321)
	fillTopic(p.Bed, p.server, "longs", avroOrder(1, "x"))
	p.requireMatches(console.RecordsRequest{Topic: "longs", Filter: fmt.Sprint(binary.BigEndian.Uint64(avroOrder(1, "x").Value))}, 0)
	fragile := console.RecordsRequest{Topic: "orders", Field: "note", Filter: "fragile", Limit: 2}
	p.requireMatches(fragile, 0, 1000, 2000, 3000, 4000)
	fragile.Backward = true
	p.requireMatches(fragile, 4000, 3000, 2000, 1000, 0)
}

func TestSearchCountsTheRecordsThatCannotBeDecoded(t *testing.T) {
	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(failing.Close)
	for name, c := range map[string]struct{ registry, reason string }{
		"the registry fails":   {failing.URL, "schema 1: the schema registry responded with HTTP 503"},
		"there is no registry": {"", "knows no schema registry"},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.RunReal(t, func(t *testbed.Bed) {
				config := t.NodeConfig()
				config.SchemaRegistry.UIURL = c.registry
				s := t.StartReadyNode(config)
				fillTopic(t, s, "orders", manyOrders()...)
				offsets, unsearched := searchAll(t, s, console.RecordsRequest{Topic: "orders", Field: "id", Filter: "7"})
				require.Empty(t, offsets)
				require.Equal(t, 5000, unsearched.Records)
				require.Contains(t, unsearched.Reason, c.reason)
				if c.registry == "" {
					return
				}
				require.Equal(t, 5000, askConsole[console.Export](t, s, "export", fields{"topic": "orders"}).Undecoded)
				for _, backward := range []bool{false, true} {
					offsets, unsearched = searchAll(t, s, console.RecordsRequest{Topic: "orders", Filter: "fragile", Limit: 2, Backward: backward})
					require.Len(t, offsets, 5, "the stored bytes are still searched")
					require.Equal(t, 4995, unsearched.Records, "each record is counted once")
				}
			})
		})
	}
}

func testSearchingATimeRange(p page) {
	began := time.Now().Add(-time.Hour)
	var records []*kgo.Record
	for _, minute := range []time.Duration{0, 30, 1, 2, 31, 3, 1} {
		records = append(records, &kgo.Record{Timestamp: began.Add(minute * time.Minute)})
	}
	fillTopic(p.Bed, p.server, "skewed", records...)
	since, until := began.Add(time.Minute).UnixMilli(), began.Add(3*time.Minute).UnixMilli()
	p.requireMatches(console.RecordsRequest{Topic: "skewed", Since: since, Until: until}, 2, 3, 6)

	// The budget of a page ends within these records.
	producer := kafkaClient(p.Bed, p.server, kgo.ProducerBatchMaxBytes(20<<20))
	for range 14 {
		send(p.Bed, producer, "skewed", strings.Repeat("x", 10<<20))
	}
	first := browse(p.Bed, p.server, console.RecordsRequest{Topic: "skewed", Since: since, Until: until})
	require.NotEmpty(p, first.Rest)
	require.True(p, first.PastUntil)
}

func testFollowingAChangingTopic(p page) {
	fillTopic(p.Bed, p.server, "live", kgo.StringRecord("old"), kgo.StringRecord("old"))
	last := browse(p.Bed, p.server, console.RecordsRequest{Topic: "live", Backward: true})
	follow := func() []string {
		last = browse(p.Bed, p.server, console.RecordsRequest{
			Topic: "live", Backward: true, Ranges: last.Newer, TopicID: last.TopicID, Follow: true,
		})
		return gists(last.Records)
	}
	admin := kadm.NewClient(kafkaClient(p.Bed, p.server))
	_, err := admin.UpdatePartitions(p.Context(), 2, "live")
	require.NoError(p, err)
	producer := kafkaClient(p.Bed, p.server, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(p, producer.ProduceSync(p.Context(), &kgo.Record{Topic: "live", Partition: 1, Value: []byte("added")}).FirstErr())
	require.Equal(p, []string{"added"}, follow())
	require.Empty(p, follow())

	_, err = admin.DeleteTopic(p.Context(), "live")
	require.NoError(p, err)
	fillTopic(p.Bed, p.server, "live", kgo.StringRecord("again"))
	nextPage := console.RecordsRequest{Topic: "live", Limit: 1, FieldBytes: 100, Ranges: last.Newer, TopicID: last.TopicID}
	_, body := post(p.Bed, p.server, "records", nextPage, func(*http.Request) {})
	require.Contains(p, string(body), "was deleted and created again")
	require.Equal(p, []string{"again"}, follow())
}

func testFindingFirstOffsets(p page) {
	createTopic(p.Bed, p.server, "aged", 4, inBucket)
	since := time.Now().Add(-time.Minute)
	var records []*kgo.Record
	for partition, ages := range []string{"new new new", "old old new old", "old", "old new new"} {
		for age := range strings.FieldsSeq(ages) {
			timestamp := map[string]time.Time{"old": since.Add(-time.Hour), "new": since}[age]
			records = append(records, &kgo.Record{Topic: "aged", Partition: int32(partition), Timestamp: timestamp})
		}
	}
	producer := kafkaClient(p.Bed, p.server, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(p, producer.ProduceSync(p.Context(), records...).FirstErr())
	request := console.FirstOffsetsRequest{Topic: "aged", Partitions: []int32{3, 2, 1, 0}, Since: since.UnixMilli()}
	require.Equal(p, []int64{1, -1, 2, 0}, askConsole[console.FirstOffsets](p.Bed, p.server, "first-offsets", request).Offsets)
}
