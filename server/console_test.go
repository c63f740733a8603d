package server_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// post calls a route of the web UI, and returns the status and the body.
func post(t *testbed.Bed, s *server.Server, route string, request any, prepare func(*http.Request)) (int, []byte) {
	t.Helper()
	body, err := json.Marshal(request)
	require.NoError(t, err)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
		testbed.URL(s)+"/ui/api/"+route, bytes.NewReader(body))
	require.NoError(t, err)
	prepare(r)
	response, err := t.HTTP.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, body
}

func askConsole[Response any](t *testbed.Bed, s *server.Server, route string, request any) (response Response) {
	t.Helper()
	status, body := post(t, s, route, request, func(*http.Request) {})
	require.Equal(t, http.StatusOK, status, string(body))
	require.NoError(t, json.Unmarshal(body, &response))
	return response
}

// browse asks as the web UI does, unless the request says otherwise.
func browse(t *testbed.Bed, s *server.Server, r console.RecordsRequest) console.RecordsPage {
	t.Helper()
	if r.Limit == 0 {
		r.Limit = 50
	}
	r.FieldBytes = min(16<<10, console.MaxFieldBytes/r.Limit)
	return askConsole[console.RecordsPage](t, s, "records", r)
}

func browseAll(t *testbed.Bed, s *server.Server, r console.RecordsRequest) (all []console.Record) {
	t.Helper()
	for {
		page := browse(t, s, r)
		require.Empty(t, page.Problem)
		all, r.Ranges = append(all, page.Records...), page.Rest
		if len(page.Rest) == 0 {
			return all
		}
		require.Positive(t, page.Scanned)
	}
}

// gists are the values of records, with what is special about them.
func gists(records []console.Record) (all []string) {
	for _, r := range records {
		gist := string(r.Value.Bytes)
		switch {
		case r.Kind == console.KindCommit || r.Kind == console.KindAbort:
			gist = ""
		case r.Kind == console.KindUnreadable:
			gist = fmt.Sprintf("%d-%d: %s", r.Offset, r.LastOffset, r.Problem)
		case r.Value.Size < 0:
			gist = "null"
		}
		all = append(all, strings.TrimSpace(r.Kind+" "+gist))
	}
	return all
}

func createTopic(t *testbed.Bed, s *server.Server, name string, partitions int32, configs map[string]*string) {
	t.Helper()
	_, err := kadm.NewClient(kafkaClient(t, s)).CreateTopic(t.Context(), partitions, -1, configs, name)
	require.NoError(t, err)
}

func send(t *testbed.Bed, client *kgo.Client, topic string, values ...string) {
	t.Helper()
	for _, value := range values {
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	}
}

var inBucket = map[string]*string{"diskless.latency": new("bucket"), "max.message.bytes": new("20000000")}

func TestBrowsingRecords(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: browses megabytes of records")
	}
	testbed.Run(t, func(t *testbed.Bed) {
		objects := newFlakyStore(objectstore.NewMemory(nil))
		c := t.NodeConfig()
		c.Objects, c.Merge.MinAge = objects, time.Hour
		s := t.StartReadyNode(c)
		mixed := writeMixed(t, s)
		testPages(t, s, mixed)
		testHugeRecord(t, s)
		testFieldFilter(t, s)
		testTransactions(t, s)
		testCompacted(t, s)
		testDamage(t, s, objects)

		createTopic(t, s, "padding", 1, inBucket)
		send(t, kafkaClient(t, s, kgo.ProducerLinger(0)), "padding", make([]string, 32)...) // few objects are not worth merging
		require.NoError(t, s.Close())
		c.Merge.MinAge, c.Merge.Interval = 0, 20*time.Millisecond
		s = t.StartReadyNode(c)
		t.Eventually("merging", func() bool { return rowsOf(t, s, "mixed")[0].Merged })
		testPages(t, s, mixed)
		testFollowing(t, s)
		testRefusals(t, s)
	})
}

// rowsOf are those of a topic's first partition.
func rowsOf(t *testbed.Bed, s *server.Server, name string) []ops.FoundBatch {
	topic, err := s.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: name})
	require.NoError(t, err)
	found, err := s.Plane().FindBatches(t.Context(), &ops.FindBatchesRequest{FetchMaxBytes: 1 << 20, Objects: true,
		Requests: []ops.FindBatches{{TopicID: topic.TopicID, MaxPartitionFetchBytes: 1 << 20}}})
	require.NoError(t, err)
	return found.Responses[0].Batches
}

// mixedBegan is the timestamp of the first record of the topic mixed. Each further one is a second later.
var mixedBegan = time.Now().Add(-time.Hour)

// writeMixed spreads records of every codec unevenly over three partitions, and returns their values.
func writeMixed(t *testbed.Bed, s *server.Server) (values []string) {
	createTopic(t, s, "mixed", 3, inBucket)
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		var records []*kgo.Record
		for range 30 {
			n := len(values)
			values = append(values, fmt.Sprintf("Value %03d %s", n, strings.Repeat("x", 200)))
			records = append(records, &kgo.Record{Topic: "mixed", Partition: int32(n * n % 7 % 3),
				Value: []byte(values[n]), Timestamp: mixedBegan.Add(time.Duration(n) * time.Second)})
		}
		client := kafkaClient(t, s, kgo.ProducerBatchCompression(codec), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
	}
	return values
}

func testPages(t *testbed.Bed, s *server.Server, values []string) {
	for _, limit := range []int{1, 7, 500} {
		for _, backward := range []bool{false, true} {
			read := func(r console.RecordsRequest) []string {
				r.Topic, r.Limit, r.Backward = "mixed", limit, backward
				all := gists(browseAll(t, s, r))
				if backward {
					slices.Reverse(all)
				}
				return all
			}
			require.Equal(t, values, read(console.RecordsRequest{}))
			require.Equal(t, values[100:110], read(console.RecordsRequest{Filter: "vALUE 10"}))
			require.Equal(t, values[133:], read(console.RecordsRequest{Since: mixedBegan.Add(133 * time.Second).UnixMilli()}))
		}
	}
	codecs := map[string]bool{}
	for _, r := range browseAll(t, s, console.RecordsRequest{Topic: "mixed", Partition: new(int32(1)), Offset: 2}) {
		require.True(t, r.Partition == 1 && r.Offset >= 2)
		codecs[r.Codec] = true
	}
	require.Equal(t, map[string]bool{"none": true, "gzip": true, "snappy": true, "lz4": true, "zstd": true}, codecs)
}

func testFollowing(t *testbed.Bed, s *server.Server) {
	newer := browse(t, s, console.RecordsRequest{Topic: "mixed", Backward: true}).Newer
	send(t, kafkaClient(t, s), "mixed", "later")
	require.Equal(t, []string{"later"}, gists(browseAll(t, s, console.RecordsRequest{Topic: "mixed", Backward: true, Ranges: newer})))
}

func testHugeRecord(t *testbed.Bed, s *server.Server) {
	createTopic(t, s, "huge", 1, inBucket)
	value := bytes.Repeat([]byte("a"), 10<<20)
	copy(value[8<<20-20:], "a needle that lies across the end of a chunk")
	huge := &kgo.Record{Topic: "huge", Key: []byte{}, Value: value}
	for i := range 1000 {
		huge.Headers = append(huge.Headers, kgo.RecordHeader{Key: fmt.Sprint("header-", i)})
	}
	client := kafkaClient(t, s, kgo.ProducerBatchMaxBytes(20<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	require.NoError(t, client.ProduceSync(t.Context(), huge).FirstErr())
	for _, filter := range []string{"", "needle that lies across the end", "header-999"} {
		r := browse(t, s, console.RecordsRequest{Topic: "huge", Filter: filter}).Records[0]
		require.Equal(t, console.Field{Bytes: value[:16<<10], Size: 10 << 20}, r.Value)
		require.Equal(t, console.Field{}, r.Key)
		require.EqualValues(t, 1000, r.HeaderCount)
		require.Len(t, r.Headers, 223, "16 KiB, with 64 bytes more for each header")
		require.Equal(t, console.Header{Key: console.Field{Bytes: []byte("header-99"), Size: 9}, Value: console.Field{Size: -1}},
			r.Headers[99])
	}
	require.Empty(t, browse(t, s, console.RecordsRequest{Topic: "huge", Filter: "aheader"}).Records, "a match lies within one field")

	for range 13 {
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "huge", Value: value}).FirstErr())
	}
	page := browse(t, s, console.RecordsRequest{Topic: "huge", Filter: "absent"})
	require.True(t, page.Limited, "a few kilobytes must not decompress without bound")
	require.Equal(t, []console.Range{{From: page.Scanned, To: 14}}, page.Rest)
}

func testTransactions(t *testbed.Bed, s *server.Server) {
	client := kafkaClient(t, s, kgo.TransactionalID("t"))
	createTopic(t, s, "payments", 1, nil)
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		require.NoError(t, client.BeginTransaction())
		send(t, client, "payments", fmt.Sprint(commit))
		require.NoError(t, client.EndTransaction(t.Context(), commit))
	}
	require.NoError(t, client.BeginTransaction())
	send(t, client, "payments", "open")
	require.Equal(t, []string{"aborted false", "abort", "true", "commit", "unstable open"},
		gists(browseAll(t, s, console.RecordsRequest{Topic: "payments"})))
}

func testCompacted(t *testbed.Bed, s *server.Server) {
	createTopic(t, s, "stock", 1, map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("1"), "min.cleanable.dirty.ratio": new("0"), "diskless.latency": new("bucket"),
	})
	client := kafkaClient(t, s)
	for i, key := range []string{"a", "b", "b", "b", "c", "b", "c"} {
		r := &kgo.Record{Topic: "stock", Key: []byte(key), Value: fmt.Append(nil, key, i)}
		if i == 6 {
			r.Value = nil
		}
		require.NoError(t, client.ProduceSync(t.Context(), r).FirstErr())
	}
	var records []console.Record
	t.Eventually("compaction", func() bool {
		_, err := runWorker(t, s, "compactor")
		require.NoError(t, err)
		records = browseAll(t, s, console.RecordsRequest{Topic: "stock", Backward: true, Limit: 1})
		return len(records) == 3
	})
	require.Equal(t, []string{"null", "b5", "a0"}, gists(records))
	require.EqualValues(t, 5, records[1].Offset)
}

func testDamage(t *testbed.Bed, s *server.Server, objects *flakyStore) {
	createTopic(t, s, "damaged", 1, inBucket)
	send(t, kafkaClient(t, s), "damaged", "first", "missing", "short", "corrupt", "last")
	rows := rowsOf(t, s, "damaged")
	require.NoError(t, objects.Delete(t.Context(), []string{rows[1].ObjectKey})[0])
	require.NoError(t, objects.Put(t.Context(), rows[2].ObjectKey, strings.NewReader("x"), 1))
	require.NoError(t, objects.Put(t.Context(), rows[3].ObjectKey, bytes.NewReader(make([]byte, 1000)), 1000))
	request := console.RecordsRequest{Topic: "damaged", Limit: 2}
	require.Equal(t,
		[]string{"first", "unreadable 1-1: the object is missing from the object store", "unreadable 2-2: the object is truncated",
			"unreadable 3-3: corrupt record batch: wrong checksum, length or offsets", "last"}, gists(browseAll(t, s, request)))

	objects.deny(objectstore.RequestGet)
	defer objects.deny()
	page := browse(t, s, request)
	require.Contains(t, page.Problem, "the object store is unavailable")
	require.Equal(t, []console.Range{{To: 5}}, page.Rest, "nothing is skipped")
}

func testRefusals(t *testbed.Bed, s *server.Server) {
	valid := console.RecordsRequest{Topic: "mixed", Limit: 1, FieldBytes: 100}
	for want, change := range map[string]func(*console.RecordsRequest, *http.Header){
		"does not exist":           func(r *console.RecordsRequest, _ *http.Header) { r.Topic = "absent" },
		"no diskless partition 3":  func(r *console.RecordsRequest, _ *http.Header) { r.Partition = new(int32(3)) },
		"no diskless partition -1": func(r *console.RecordsRequest, _ *http.Header) { r.Ranges = []console.Range{{Partition: -1}} },
		"limit: must be":           func(r *console.RecordsRequest, _ *http.Header) { r.Limit = 0 },
		"field_bytes: must be":     func(r *console.RecordsRequest, _ *http.Header) { r.Limit, r.FieldBytes = 2, 1<<20 },
		"request body too large":   func(r *console.RecordsRequest, _ *http.Header) { r.Filter = strings.Repeat("a", 130<<10) },
		"cross-origin":             func(_ *console.RecordsRequest, h *http.Header) { h.Set("Origin", "http://other.test") },
	} {
		request, header := valid, http.Header{}
		change(&request, &header)
		status, body := post(t, s, "records", request, func(r *http.Request) { r.Header = header })
		require.Equal(t, http.StatusBadRequest, status, want)
		require.Contains(t, string(body), want)
	}

	allow(t, s, "observer", access.Describe.Cluster(), access.Describe.Topic("mixed"), access.Read.Topic("huge"))
	allow(t, s, "reader", access.Read.Topic("mixed"))
	_, err := s.Plane().SetAccess(t.Context(), &ops.SetAccessRequest{On: true})
	require.NoError(t, err)
	for user, want := range map[string][3]int{"": {401, 401, 401}, "observer": {403, 200, 200}, "reader": {200, 403, 403}} {
		login := func(r *http.Request) {
			if user != "" {
				r.SetBasicAuth(user, user)
			}
		}
		var got [3]int
		got[0], _ = post(t, s, "records", valid, login)
		got[1], _ = post(t, s, "group", console.GroupRequest{}, login)
		got[2], _ = post(t, s, "cluster", struct{}{}, login)
		require.Equal(t, want, got, user)
	}
}

// allow adds a user whose password is its name.
func allow(t *testbed.Bed, s *server.Server, user string, rights ...access.Right) {
	credentials, err := access.Credentials(user)
	require.NoError(t, err)
	_, err = s.Plane().PutUser(t.Context(), &ops.PutUserRequest{Name: user, Credentials: credentials})
	require.NoError(t, err)
	for _, r := range rights {
		_, err = s.Plane().CreateAcls(t.Context(),
			&ops.CreateAclsRequest{ACLs: []ops.ACL{{ResourceType: r.ResourceType, ResourceName: r.Name,
				PatternType: ops.PatternLiteral, Principal: "User:" + user, Host: "*",
				Operation: string(r.Operation), Permission: ops.Allow}}})
		require.NoError(t, err)
	}
}

func TestWebUISeesBrokersWithoutDisksAndTheirGroups(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		s, c := startControlPlane(t)
		c.Kafka.Rack = "zone-b"
		b := t.StartReadyBroker(c)
		address := b.Addresses().Kafka.Advertised
		client := t.Kafka(address, kgo.ClientID("till"), kgo.MetadataMinAge(10*time.Millisecond),
			kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 2, -1, inBucket, "orders")
		require.NoError(t, err)
		value := fmt.Sprint(rand.Perm(100))
		send(t, client, "orders", value)
		require.NoError(t, client.PollFetches(t.Context()).Err())

		records := browseAll(t, s, console.RecordsRequest{Topic: "orders"})
		require.Equal(t, []string{value}, gists(records), "on a node without a Kafka listener")
		g := askConsole[console.Group](t, s, "group", console.GroupRequest{GroupID: "billing"})
		require.Equal(t, "till", g.Members[0].ClientID)
		require.Equal(t, []console.Assignment{{Topic: "orders", Partitions: []int32{0, 1}}}, g.Members[0].Assigned)

		var cluster console.Cluster
		t.Eventually("a heartbeat reports the traffic", func() bool {
			cluster = askConsole[console.Cluster](t, s, "cluster", struct{}{})
			return cluster.Brokers[0].Usage != nil && cluster.Brokers[0].Usage.Long.FetchedBytes > 0
		})
		shown := cluster.Brokers[0]
		require.Equal(t, []any{true, "zone-b", address}, []any{shown.Diskless, shown.Zone, shown.Listeners[0].Addr})
		require.Equal(t, shown.Usage.Long.ProducedBytes, shown.Usage.Long.FetchedBytes)
		require.Positive(t, shown.Usage.Long.Put.Count)
		require.Positive(t, shown.Usage.Connections)
		require.Positive(t, cluster.Nodes[0].Usage.Long.Get.Count)
	})
}
