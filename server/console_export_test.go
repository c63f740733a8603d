package server_test

import (
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestAnExportReportsWhatItOmits(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		s := t.StartReadyNode(actionsConfig(t))
		client := kafkaClient(t, s, kgo.ProducerBatchMaxBytes(8<<20))
		_, err := kadm.NewClient(client).CreateTopics(t.Context(), 1, -1, map[string]*string{"max.message.bytes": new("8000000")},
			"many", "large", "heavy", "aborted", "tagged")
		require.NoError(t, err)
		numbers := make([]*kgo.Record, 10_001)
		for i := range numbers {
			numbers[i] = &kgo.Record{Topic: "many", Value: []byte(strconv.Itoa(i))}
		}
		require.NoError(t, client.ProduceSync(t.Context(), numbers...).FirstErr())
		heavy := strings.Repeat("x", 3<<20)
		send(t, client, "large", "small", heavy+heavy, "after")
		send(t, client, "heavy", heavy, heavy, heavy, heavy, heavy, heavy)
		transaction := kafkaClient(t, s, kgo.TransactionalID("undone"))
		require.NoError(t, transaction.BeginTransaction())
		send(t, transaction, "aborted", "undone")
		require.NoError(t, transaction.EndTransaction(t.Context(), kgo.TryAbort))
		send(t, client, "aborted", "kept")
		require.NoError(t, transaction.BeginTransaction())
		send(t, transaction, "aborted", "open")
		tagged := &kgo.Record{Topic: "tagged"}
		for i := range 5000 {
			tagged.Headers = append(tagged.Headers, kgo.RecordHeader{Key: strconv.Itoa(i), Value: []byte("v")})
		}
		require.NoError(t, client.ProduceSync(t.Context(), tagged).FirstErr())
		export := func(search fields) console.Export { return askConsole[console.Export](t, s, "export", search) }

		newest := export(fields{"topic": "many", "backward": true})
		require.Equal(t, 10_000, newest.Records)
		require.Contains(t, newest.Incomplete, "at most 10000 records")
		require.Regexp(t, `^{"topic":"many","partition":0,"offset":1,`, newest.Lines[:100])
		require.Empty(t, export(fields{"topic": "many", "offset": 1}).Incomplete, "exactly the limit is complete")

		large := export(fields{"topic": "large"})
		require.Equal(t, 1, large.Records)
		require.Contains(t, large.Incomplete, "offset 1 of partition 0 is too large")
		cut := export(fields{"topic": "heavy"})
		require.Equal(t, 5, cut.Records)
		require.Contains(t, cut.Incomplete, "at most 16 MiB")
		committed := export(fields{"topic": "aborted"})
		require.Equal(t, console.Export{Lines: committed.Lines, Records: 1, Aborted: 1, Pending: 1}, committed)
		require.Contains(t, committed.Lines, `"value":"kept"`)
		headers := export(fields{"topic": "tagged"})
		require.Empty(t, headers.Incomplete)
		require.Equal(t, 5000, strings.Count(headers.Lines, `"value":"v"`))
	})
}

func TestExportsResendsAndTheirDenialsAreAudited(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		a := startAudited(t)
		allow(t, a.node, "owner", access.All.Topic("*"), access.Alter.Cluster(), access.AlterConfigs.Group("*"))
		allow(t, a.node, "guest", access.Describe.Topic("*"))
		owner := page{t, a.node, "owner"}
		guest := page{t, a.node, "guest"}
		owner.do("create-topic", fields{"name": "jobs", "partitions": 1}, "Topic")
		owner.write("jobs", "confidential")
		record := fields{"topic": "jobs", "partition": 0, "offset": 0}
		search := fields{"topic": "jobs", "filter": "confidential"}

		guest.fails("resend", record, "permission read on topic jobs")
		guest.read("export", search, http.StatusForbidden)
		owner.do("resend", record, "The record was resent to partition 0 of jobs, at offset 1")
		require.Equal(t, 2, readAs[console.Export](owner, "export", search).Records)
		owner.do("alter-group", fields{"group_id": "workers", "config": fields{groupconfig.ShareDeliveryLimit.Name: "3"}}, "The config")
		owner.do("create-acls",
			fields{"principal": "guest", "permission": "ALLOW", "operations": []string{"READ"}, "resource_type": "GROUP", "resource": "g"},
			"Created 1 ACL")

		var events []string
		for _, kind := range []string{"change", "read", "denial"} {
			for _, line := range a.closeAndRead(kind) {
				events = append(events, strings.Join([]string{kind, line.User, line.Action, line.Details}, " "))
			}
		}
		log := strings.Join(events, "\n")
		require.Contains(t, log,
			`change User:owner ui-resend topic "jobs", partition 0, offset 1, from topic "jobs", partition 0, offset 0`)
		require.Contains(t, log, `read User:owner ui-export topic "jobs", 2 records`)
		require.Contains(t, log, "change User:owner IncrementalAlterConfigs")
		require.Contains(t, log, "change User:owner create-acls")
		require.Contains(t, log, "denial User:guest READ")
		require.NotContains(t, log, "confidential")
	})
}

func TestFailedRecordsOfHiddenTopicsAreNotCounted(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		s := t.StartReadyNode(t.NodeConfig())
		client := kafkaClient(t, s)
		_, err := kadm.NewClient(client).CreateTopics(t.Context(), 1, -1, nil, "jobs", "secret")
		require.NoError(t, err)
		send(t, client, "jobs", "1")
		send(t, client, "secret", "2", "3")
		_, err = s.Plane().PutGroupConfig(t.Context(), &ops.PutGroupConfigRequest{
			GroupID: "workers", Config: map[string]string{groupconfig.ShareAutoOffsetReset.Name: "earliest",
				groupconfig.DeadLetterTopic.Name: "dlq.none"},
		})
		require.NoError(t, err)
		worker := kafkaClient(t, s, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs", "secret"))
		for rejected := 0; rejected < 3; {
			records := worker.PollFetches(t.Context()).Records()
			worker.MarkAcks(kgo.AckReject, records...)
			rejected += len(records)
		}
		require.NoError(t, worker.FlushAcks(t.Context()))
		allow(t, s, "all", access.Describe.Topic("*"), access.Describe.Group("*"))
		allow(t, s, "team", access.Describe.Topic("jobs"), access.Describe.Group("workers"))
		allow(t, s, "producer", access.Describe.Topic("*"))
		failed := func(user string) []console.FailedRecords {
			return readAs[console.ClientProblems](page{t, s, user}, "client-problems", fields{}).Failed
		}

		t.Eventually("the broker reports the rejections", func() bool { return len(failed("all")) > 0 && failed("all")[0].Records == 3 })
		require.Equal(t, []console.FailedRecords{{GroupID: "workers", Event: "rejected", Records: 1}}, failed("team"))
		require.Empty(t, failed("producer"))
		for user, waiting := range map[string]int64{"all": 3, "team": 1} {
			require.Equal(t, waiting, readAs[console.Group](page{t, s, user}, "group", fields{"group_id": "workers"}).DeadLetters.Waiting)
		}
	})
}
