package broker

import (
	"encoding/binary"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/cpnode/cpnode/broker/internal/anyrequest"
	"github.com/cpnode/cpnode/broker/internal/clientconn"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// usual gets requests past the first checks of a broker with the topics t0 and t1. Nothing waits for long with them.
var usual = anyrequest.Usual{
	"Topic":                    {"t0", "t1", "new"},
	"TopicNames":               {[]string{"new"}},
	"TopicID":                  {[16]byte{1}, [16]byte{}},
	"ResourceName":             {"t0", "new"},
	"Group":                    {"g", "h"},
	"Groups":                   {[]string{"g", "h"}},
	"CoordinatorKey":           {"g", "h"},
	"CoordinatorKeys":          {"g", "h"},
	"ResourceType":             {kmsg.ConfigResourceTypeTopic, kmsg.ACLResourceTypeTopic},
	"Principal":                {"User:x"},
	"Host":                     {"*"},
	"Name":                     {"retention.ms", "cleanup.policy", "range"},
	"Value":                    {"-1", "compact"},
	"Operation":                {kmsg.ACLOperationRead},
	"PermissionType":           {kmsg.ACLPermissionTypeAllow},
	"NumPartitions":            {int32(1)},
	"ReplicationFactor":        {int16(1)},
	"Count":                    {int32(3)},
	"Acks":                     {int16(-1)},
	"Records":                  {[]byte(batchtest.Of(2, nil)), transactionalBatch},
	"PartitionMaxBytes":        {int32(1 << 20)},
	"ProtocolType":             {"consumer"},
	"SessionTimeoutMillis":     {int32(20)},
	"RebalanceTimeoutMillis":   {int32(20)},
	"TransactionalID":          {"app"},
	"TransactionID":            {"app"},
	"TransactionalIDs":         {[]string{"app", "other"}},
	"TransactionTimeoutMillis": {int32(60_000)},
	"CoordinatorType":          {int8(0), int8(1)},
	"TransactionalIDPattern":   {"a.*"},
	"Mechanism":                {int8(1)},
	"Iterations":               {int32(4096)},
	"SaltedPassword":           {make([]byte, 32)},
	"Salt":                     {[]byte("salt")},
}

var transactionalBatch = new(transactor).batchRequest(0, transactionalBit).Topics[0].Partitions[0].Records

func startFuzzed(t testing.TB) *countedBroker {
	b := startCounted(t, func(node *raftnode.Config, c *Config) {
		node.Settings.Limits.Partitions, c.MinSessionTimeout, c.MaxSessionTimeout = 8, time.Millisecond, 20*time.Millisecond
	})
	b.addTopics(t, 2, 2)
	dialLine(t, b.addr).ask(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"g", "h"}})
	return b
}

func requestsOf(key, version int16) *rapid.Generator[kmsg.Request] {
	return rapid.Custom(func(t *rapid.T) kmsg.Request { return anyrequest.Draw(t, key, version, usual) })
}

// exchange sends frames on a connection of their own, and reads until the broker has closed it.
func exchange(t require.TestingT, addr string, frames []byte) (responses []byte) {
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer Refuse(conn) // it leaves no port waiting
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	_, _ = conn.Write(frames) // the broker may close first
	_ = conn.(*net.TCPConn).CloseWrite()
	responses, err = io.ReadAll(conn)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	return responses
}

// FuzzHandlers sends any frame through a connection. The broker answers in that request's format or closes the
// connection, allocates in proportion to the frame, and gives its memory back.
func FuzzHandlers(f *testing.F) {
	for _, key := range slices.Sorted(maps.Keys(apis)) {
		for version := apis[key].min; version <= apis[key].max; version++ {
			f.Add(kmsg.NewRequestFormatter().AppendRequest(nil, requestsOf(key, version).Example(int(version)), 1)[frameSizeBytes:])
		}
	}
	f.Add(kmsg.NewRequestFormatter().AppendRequest(nil,
		&kmsg.DescribeGroupsRequest{Version: 5, Groups: make([]string, 20_000)}, 1)[frameSizeBytes:])
	f.Add([]byte("\x00\x03\x00\x01\x00\x00\x00\x01\xff\xff\x7f\xff\xff\xff")) // Metadata that declares 2^31 topics
	b := startFuzzed(f)
	f.Fuzz(func(t *testing.T, frame []byte) {
		var response []byte
		allocated := allocatedBy(func() { response = exchange(t, b.addr, kbin.AppendBytes(nil, frame)) })
		// All that the process allocates counts, garbage too; the constant is for a write to the state, or a decompressor.
		require.Less(t, allocated, 32<<20+4*clientconn.ElementBytes*len(frame)+16*len(response))
		require.Zero(t, b.memory.Held())
		if len(response) == 0 {
			return
		}
		request := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		request.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		require.EqualValues(t, len(response)-frameSizeBytes, binary.BigEndian.Uint32(response))
		require.Equal(t, frame[4:8], response[4:8], "the correlation id")
		body := response[8:]
		if request.Key() != apiVersionsKey {
			if request.IsFlexible() {
				body = body[1:]
			}
			require.NoError(t, request.ResponseKind().ReadFrom(body))
		}
	})
}

// Requests about groups share calls of the control plane with those of other clients, so none may be refused
// for what a client has sent.
func TestControlPlaneAcceptsWhatThePortAccepts(t *testing.T) {
	t.Parallel()
	b := startFuzzed(t)
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(apis)), func(key int16) bool {
		n := apis[key].needs
		return n.group == "" && n.topic == "" && n.transaction == ""
	})
	keys = append(keys, slices.Repeat([]int16{int16(kmsg.OffsetCommit), int16(kmsg.JoinGroup), int16(kmsg.TxnOffsetCommit)}, 6)...)
	rapid.Check(t, func(t *rapid.T) {
		for range 10 {
			key := rapid.SampledFrom(keys).Draw(t, "key")
			r := requestsOf(key, rapid.Int16Range(apis[key].min, apis[key].max).Draw(t, "version")).Draw(t, "request")
			client := rapid.SampledFrom([]string{"client", "\xff", strings.Repeat("é", 200)}).Draw(t, "client id")
			find := kmsg.NewRequestFormatter().AppendRequest(nil,
				&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"g", "h"}}, 0)
			exchange(t, b.addr, append(find, kmsg.NewRequestFormatter(kmsg.FormatterClientID(client)).AppendRequest(nil, r, 1)...))
		}
		for call := range b.planeCalls(t) {
			_, outcome, _ := strings.Cut(call, " ")
			// exchange closes its side of the connection, which cancels a call that has not ended yet.
			require.Contains(t, []ops.Code{"OK", ops.NoLeader, ops.ShuttingDown}, ops.Code(outcome), call)
		}
	})
	require.Positive(t, b.planeCalls(t)["commit-offsets OK"])
	require.Positive(t, b.planeCalls(t)["put-group OK"])
}

func TestBadNamesAndMetadataFailNobodyElse(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startFuzzed(t)
		l := dialLine(t, b.addr)
		found := l.ask(&kmsg.FindCoordinatorRequest{
			Version:         4,
			CoordinatorKeys: []string{"\xff", "g", strings.Repeat("g", 1025)},
		}).(*kmsg.FindCoordinatorResponse)
		require.Equal(t, []string{"Coordinators.ErrorCode=INVALID_GROUP_ID", "Coordinators.ErrorCode=INVALID_GROUP_ID"}, codesIn(found))
		require.Zero(t, found.Coordinators[1].ErrorCode)
		described := l.ask(&kmsg.DescribeGroupsRequest{Groups: []string{"\xff", "h"}})
		require.Equal(t, []string{"Groups.ErrorCode=INVALID_GROUP_ID"}, codesIn(described))
		join := &kmsg.JoinGroupRequest{
			Group: "h", SessionTimeoutMillis: 20, ProtocolType: "\xff", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
		}
		require.Equal(t, []string{"ErrorCode=INCONSISTENT_GROUP_PROTOCOL"}, codesIn(l.ask(join)))

		commit := wide(kmsg.OffsetCommit, 8, []string{"t0"}, 1).(*kmsg.OffsetCommitRequest)
		commit.Topics[0].Partitions[0] = kmsg.OffsetCommitRequestTopicPartition{Offset: -2, LeaderEpoch: -7, Metadata: new("a\xff\xfe")}
		require.Empty(t, codesIn(l.ask(commit)))
		stored := l.ask(wide(kmsg.OffsetFetch, 7, []string{"t0"}, 1)).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
		require.Equal(t, kmsg.OffsetFetchResponseTopicPartition{Offset: -2, LeaderEpoch: -1, Metadata: new("a\ufffd\ufffd")}, stored)
	})
}
