package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/ops"
)

func (g *guardedNode) testCopies(t *testing.T) {
	g.topic(t, "t-same -p 3", "")
	g.topic(t, "t-fewer -p 2", "")
	// The key 21 belongs to partition 0 of both topics.
	const input = `{"value": "a", "partition": 2}
{"value": "b", "partition": 1, "key": "21"}
{"value": "c", "partition": 5}
{"value": "d", "partition": 5, "key": "21"}
{"value": "e", "key": "21"}
`
	placed := func(topic string) string {
		lines := strings.Split(typing(t, exitOK, "", "topic consume -e --print value,partition "+topic+g.reader), "\n")
		slices.Sort(lines)
		return strings.ReplaceAll(strings.Join(lines, ""), "\t", "")
	}
	runSteps(t, []step{
		{exitOK, input, "topic produce t-same --input-format json" + g.writer,
			"^warning: line 2: specifies partition 1, .* to partition 0 .*\nwarning: line 3: .* has no partition 5.*\n5 records"},
		{exitOK, input, "topic produce t-fewer --input-format json" + g.writer, "^warning: line 1: .*\nwarning: line 2: .*\n5 records"},
	})
	require.Equal(t, "a2b1c2d0e0", placed("t-same"))
	require.Equal(t, "a0b1c1d0e0", placed("t-fewer"))
	runSteps(t, []step{
		{exitOK, input, "topic produce t-same --input-format json -p 1" + g.writer, "^5 records written to t-same, partition 1,"},
		{exitOK, strings.Split(input, "\n")[1], "topic produce t-same --input-format json -p -1" + g.writer, "^1 record .* partition 0,"},
	})
}

func (g *guardedNode) testCopyIntoMorePartitions(t *testing.T) {
	const lines = "a:1\nb:1\nc:1\nd:1\ne:1\nf:1\ng:1\nh:1\n"
	for topic, partitions := range map[string]string{"t-narrow": "3", "t-wide": "6", "t-wide-copy": "6", "t-wide-kept": "6"} {
		g.topic(t, topic+" -p "+partitions, "")
	}
	typing(t, exitOK, lines, "topic produce t-narrow -K :"+g.writer)
	typing(t, exitOK, lines, "topic produce t-wide -K :"+g.writer)
	printed := typing(t, exitOK, "", "topic consume t-narrow -e -o json"+g.reader)
	runSteps(t, []step{
		{exitOK, printed, "topic produce t-wide-copy --input-format json" + g.writer, "^8 records"},
		{exitOK, printed, "topic produce t-wide-kept --input-format json --keep-partitions" + g.writer, "^8 records"},
		{exitUsage, printed, "topic produce t-wide --input-format json --keep-partitions -p -1" + g.writer, "use only one of them"},
	})
	placed := func(topic string) []string {
		return slices.Sorted(strings.Lines(typing(t, exitOK, "", "topic consume -e --print key,partition "+topic+g.reader)))
	}
	require.NotEqual(t, placed("t-narrow"), placed("t-wide"))
	require.Equal(t, placed("t-wide"), placed("t-wide-copy"))
	require.Equal(t, placed("t-narrow"), placed("t-wide-kept"))
}

func (g *guardedNode) testLargeRecordIsCompressed(t *testing.T) {
	document := strings.Repeat("compressible", 140_000)
	g.topic(t, "t-document", document)
	require.Contains(t, typing(t, exitFailed, document, "topic produce t-document -z none"+g.writer), "MESSAGE_TOO_LARGE")
	fetches := g.client(t, kgo.ConsumeTopics("t-document")).PollRecords(t.Context(), 1)
	require.NoError(t, fetches.Err())
	require.EqualValues(t, kgo.CodecGzip, fetches.Records()[0].Attrs.CompressionType())
	require.True(t, document == string(fetches.Records()[0].Value), "the bytes differ")
}

func (g *guardedNode) testNoCompression(t *testing.T) {
	g.topic(t, "t-codec", strings.Repeat("compressible", 100))
	fetches := g.client(t, kgo.ConsumeTopics("t-codec")).PollRecords(t.Context(), 1)
	require.NoError(t, fetches.Err())
	require.Zero(t, fetches.Records()[0].Attrs.CompressionType())
}

// The offsets are: 0 plain, 1 and 2 committed, 3 a marker, 4 to 6 aborted, 7 a marker.
func (g *guardedNode) testLastRecords(t *testing.T) {
	g.topic(t, "t-last", "plain\n")
	c := g.client(t, kgo.TransactionalID("last"))
	transact := func(end kgo.TransactionEndTry, values ...string) {
		require.NoError(t, c.BeginTransaction())
		records := lists.Map(values, func(v string) *kgo.Record { return &kgo.Record{Topic: "t-last", Value: []byte(v)} })
		require.NoError(t, c.ProduceSync(t.Context(), records...).FirstErr())
		require.NoError(t, c.EndTransaction(t.Context(), end))
	}
	transact(kgo.TryCommit, "c1", "c2")
	require.Equal(t, "plain\nc1\nc2\n", typing(t, exitOK, "", "topic consume t-last -e"+g.reader), "a commit causes no warning")
	transact(kgo.TryAbort, "a1", "a2", "a3")
	last := "topic consume t-last -e" + g.reader + " --offset "
	runSteps(t, []step{
		{exitOK, "", last + "-1 --read-committed=false", "^a3\n$"},
		{exitOK, "", last + "-4 --read-committed=false", "^c2\na1\na2\na3\n$"},
		{exitOK, "", last + "-1 --read-committed", "^c2\n$"},
		{exitOK, "", last + "-4 --read-committed", "^plain\nc1\nc2\n$"},
		{exitOK, "", "group reset g-last --topic t-last --to -1 --dry-run" + g.reader, `t-last +0 +- +6 `},
		{exitOK, "", "group reset g-last --topic t-last --to -1 --dry-run" + g.watcher, `t-last +0 +- +7 `}, // who may not read
	})
}

func (g *guardedNode) testVisibleTopics(t *testing.T) {
	for _, name := range []string{"t-mine-1", "hidden-1", "t-mine-2", "hidden-2"} {
		typing(t, exitOK, "", "topic create "+name+" -p 2 --replication-factor 3"+g.admin)
	}
	require.Regexp(t, `^note: .*\nNAME(?s).*\nt-mine-1 +\S+ +2 `, typing(t, exitOK, "", "topic list"+g.writer))
	require.NotContains(t, typing(t, exitOK, "", "topic list -o json"+g.writer), "hidden")
	require.Equal(t, "t-mine-1 t-mine-2", offered(t, "topic describe"+g.writer+" t-mine"))
	var all struct {
		Topics []ops.TopicInfo `json:"topics"`
	}
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, strings.Fields("topic list -o json"+g.writer)...)), &all))
	i := slices.IndexFunc(all.Topics, func(topic ops.TopicInfo) bool { return topic.TopicName == "t-mine-1" })
	require.EqualValues(t, 3, all.Topics[i].ReplicationFactor)
	runSteps(t, []step{
		{exitOK, "", "topic list" + g.deleter, "\nno topics\n$"},
		{exitFailed, "", "topic list" + g.nobody, "authentication required"},
		{exitOK, "", "topic create hidden-1 -p 2 -r 1" + g.admin, "^warning: --replication-factor is ignored"},
		{exitUsage, "", "topic create hidden-3 -r 0" + g.admin, "--replication-factor: must be > 0"},
	})

	config := api.DefaultClientConfig(strings.Fields(g.nobody)[1])
	config.User, config.Password = "writer", "open sesame"
	client, err := api.NewClient(config)
	require.NoError(t, err)
	defer client.Close()
	_, err = client.ListTopics(t.Context(), &ops.ListTopicsRequest{})
	require.True(t, ops.HasCode(err, ops.Unauthorized), "a partial list is only for those who ask for one: %v", err)
	var names []string
	for r := (&ops.ListTopicsRequest{AuthorizedOnly: true, Limit: 1}); ; {
		page, err := client.ListTopics(t.Context(), r)
		require.NoError(t, err)
		require.Len(t, page.Topics, 1)
		names, r.After = append(names, page.Topics[0].TopicName), page.Next
		if page.Next == "" {
			break
		}
		require.Equal(t, page.Topics[0].TopicID.String(), page.Next)
	}
	require.Subset(t, names, []string{"t-mine-1", "t-mine-2"})
}

func (g *guardedNode) testQuotasAndGroupConfigs(t *testing.T) {
	runSteps(t, []step{
		{exitOK, "", "cluster log-level" + g.observer, `REMAINING\nhttp\S+ +\w+ +\w+ +-\n$`},
		{exitFailed, "", "cluster log-level debug" + g.observer, "ALTER on CLUSTER"},
		{exitUsage, "", "cluster log-level loud" + g.admin, "is not debug, info, warn or error"},
		{exitUsage, "", "cluster log-level debug --for 25h" + g.admin, "1s to 24h"},
		{exitUsage, "", "cluster log-level debug --for 2d" + g.admin, "1s to 24h"},
		{exitOK, "", "cluster log-level warn --for 1d" + g.admin, ` warn +\w+ +(24h0m0s|23h59m\d+s)\n$`},
		{exitOK, "", "cluster log-level warn --for 1h" + g.admin, ` warn +\w+ +(1h0m0s|59m\d+s)\n$`},
		{exitOK, "", "cluster log-level reset -o json" + g.admin, `"remaining_ms": 0`},
		{exitOK, "", "quota list" + g.admin, "^no quotas"},
		{exitOK, "", "quota set User:shop --produce 1MiB" + g.admin,
			"^warning: there is no user shop.*\nquota user=shop: produce 1.0 MiB/s, consume none\n$"},
		{exitOK, "", "quota set shop --consume 2KiB/s -o json" + g.admin, `"producer_byte_rate": 1048576,\s+"consumer_byte_rate": 2048`},
		{exitOK, "", "quota set * --client-id import --consume 5MB" + g.admin, `user=\* client_id=import`},
		{exitOK, "", "quota list" + g.observer, `\n\* +import +none +4.8 MiB/s\nshop +- +1.0 MiB/s +2.0 KiB/s\n$`},
		{exitOK, "", "quota list --client-id import" + g.observer, `CONSUME\n\* .*\n$`},
		{exitOK, "", "quota list shop" + g.observer, `CONSUME\nshop .*\n$`},
		{exitFailed, "", "quota delete shop" + g.observer, "ALTER on CLUSTER"},
		{exitUsage, "", "quota set shop" + g.admin, "--produce or --consume"},
		{exitUsage, "", "quota set shop --produce 0" + g.admin, "produce: .* is not a rate above 0"},
		{exitUsage, "", "quota delete shop --client-id=" + g.admin, "must not be empty"},
		{exitFailed, "", "quota delete --client-id import" + g.admin, "no quota is set for client_id=import"},
		{exitOK, "", "quota set shop --produce none" + g.admin, "produce none, consume 2.0 KiB/s"},
		{exitUsage, "", "quota set shop --mutations 0" + g.admin, "mutations: .* is not a number of partitions per second"},
		{exitOK, "", "quota set shop --mutations 0.50" + g.admin, "consume 2.0 KiB/s, mutations 0.5/s"},
		{exitOK, "", "quota list shop" + g.observer, `MUTATIONS\nshop .* 0.5/s\n$`},
		{exitOK, "", "quota delete shop" + g.admin, "deleted"},
		{exitOK, "", "quota list shop" + g.admin, "^no quotas"},
		{exitOK, "", "acl add deleter --allow describe-configs,alter-configs --group tuned" + g.admin, "added: 2"},
		{exitOK, "", "acl list --group tuned" + g.admin, "group tuned +allow alter_configs"},
	})
}

func (g *guardedNode) testShareGroups(t *testing.T) {
	g.topic(t, "t-jobs", "1\n2\n3\n")
	runSteps(t, []step{
		{exitOK, "", "group reset g-jobs --share --topic t-jobs --to 1 -y" + g.reader, "new share group g-jobs"},
		{exitOK, "", "group describe g-jobs" + g.admin, `0 members, share protocol(?s).*START.*t-jobs +0 +1 +3 +2 +\d+s +-\n$`},
		{exitOK, "", "group list" + g.watcher, `g-jobs +Empty +0 +2 .* share\n`},
		{exitOK, "", "group reset g-jobs --shift-by 1 -y" + g.reader, `t-jobs +0 +1 +2 +\+1 +1\n`},
		{exitOK, "", "group reset g-no-jobs --topic t-jobs --to 1 -y" + g.reader, "new group"},
		{exitFailed, "", "group reset g-no-jobs --share --to 1 -y" + g.reader, "is not a share group"},
	})
	client, epochs := g.client(t), map[string]int32{"a": 0, "b": 0}
	beat := func(member string, epoch int32) *kmsg.ShareGroupHeartbeatResponse {
		r := kmsg.NewPtrShareGroupHeartbeatRequest()
		r.GroupID, r.MemberID, r.MemberEpoch, r.SubscribedTopicNames = "g-jobs", member, epoch, []string{"t-jobs"}
		response, err := r.RequestWith(t.Context(), client)
		require.NoError(t, err)
		require.Zero(t, response.ErrorCode)
		return response
	}
	for member := range epochs {
		require.Eventually(t, func() bool {
			response := beat(member, epochs[member])
			epochs[member] = response.MemberEpoch
			return len(response.Assignment.TopicPartitions) > 0
		}, time.Minute, 20*time.Millisecond)
	}
	runSteps(t, []step{
		{exitOK, "", "group describe g-jobs" + g.watcher, `t-jobs +0 +2 +3 +1 +\d+s +#1, #2\n(?s).*simple`},
		{exitFailed, "", "group reset g-jobs --to start -y" + g.reader, "stop its consumers"},
	})
	beat("a", -1)
	beat("b", -1)
	runSteps(t, []step{{exitOK, "", "group delete g-jobs -y" + g.deleter, "deleted"}})
}

func (g *guardedNode) testStreamsGroups(t *testing.T) {
	g.topic(t, "t-events", "1\n2\n3\n")
	// The client cannot route these requests. The node is the only broker, and so the coordinator.
	client := g.client(t, kgo.MaxVersions(nil)).SeedBrokers()[0]
	none := []kmsg.TaskIDs{}
	join := &kmsg.StreamsGroupHeartbeatRequest{
		Group: "g-events", MemberID: "thread", RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "7", SourceTopics: []string{"t-events"}}},
		},
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		response, err := join.RequestWith(t.Context(), client)
		require.NoError(c, err)
		require.NotEmpty(c, response.ActiveTasks, "%+v", response)
	}, time.Minute, 50*time.Millisecond)
	runSteps(t, []step{
		{exitOK, "", "group describe g-events" + g.admin,
			`1 member, streams protocol(?s).*t-events +0 +- +3 +3 .*ACTIVE TASKS.*thread +7:0 +-\n$`},
		{exitOK, "", "group list" + g.watcher, `g-events +Stable +1 +3 .* streams\n`},
	})
	_, err := (&kmsg.StreamsGroupHeartbeatRequest{Group: "g-events", MemberID: "thread", MemberEpoch: -1}).RequestWith(t.Context(), client)
	require.NoError(t, err)
	runSteps(t, []step{
		{exitOK, "", "group reset g-events --topic t-events --to 1 -y" + g.reader, `t-events +0`},
		{exitOK, "", "group delete g-events -y" + g.deleter, "deleted"},
	})
}
