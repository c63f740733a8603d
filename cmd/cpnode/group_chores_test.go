package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
)

// awaitOutput repeats a command until its output matches a pattern.
func awaitOutput(t *testing.T, line, pattern string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.Regexp(c, pattern, cpnode(t, strings.Fields(line)...).stdout)
	}, time.Minute, 100*time.Millisecond)
}

func (g *guardedNode) testGroupConfigs(t *testing.T) {
	const (
		alter = "group alter g-tuned "
		topic = "errors.deadletterqueue.topic.name"
	)
	runSteps(t, []step{
		{exitOK, "", "group config g-tuned" + g.admin, "^no keys are set"},
		{exitOK, "", alter + "--config share.record.lock.duration.ms=45s --dry-run" + g.admin, "^dry run.*\n.*ms: 30000 -> 45000\n$"},
		{exitOK, "", "group config g-tuned --all" + g.admin, `share.record.lock.duration.ms +30000 +default`},
		{exitOK, "", alter + "--config share.record.lock.duration.ms=45s --config streams.num.standby.replicas=1" + g.admin, "was updated"},
		{exitOK, "", alter + "--config streams.num.standby.replicas=1" + g.admin, "already has this config"},
		{exitOK, "", "group config g-tuned" + g.admin, `^KEY .*\nshare.record.lock.duration.ms +45000 +group\nstreams.num.* 1 +group\n$`},
		{exitFailed, "", alter + "--config share.delivery.count.limit=99 --dry-run" + g.admin, "must be 2 to 10"},
		{exitFailed, "", alter + "--config " + topic + "=failed" + g.admin, `must begin with "dlq."`},
		{exitUsage, "", alter + "--unset share.isolation.levl" + g.admin, `unknown key .*did you mean share.isolation.level`},
		{exitUsage, "", alter + "--config share.isolation.level=none" + g.admin, "must be read_uncommitted or read_committed"},
		{exitUsage, "", alter + g.admin, "specify --config"},
		{exitFailed, "", alter + "--unset " + topic + g.reader, "requires the permission alter_configs on group g-tuned"},
		{exitFailed, "", "group config g-tuned" + g.reader, "requires the permission describe_configs on group g-tuned"},
		{exitOK, "", alter + "--config " + topic + "=dlq.none" + g.admin, "will wait, because the dead-letter topic dlq.none does not"},
		{exitFailed, "n\n", alter + "--unset " + topic + g.admin, "drops failed records(?s).*nothing was changed"},
		{exitOK, "", alter + "--yes -o json --unset " + topic + g.admin, `"applied": true(?s).*"value": "dlq.none",\s+"new_value": null`},
	})
	all := typing(t, exitOK, "", "group config g-tuned --all"+g.admin)
	for _, key := range groupconfig.Names() {
		require.Contains(t, all, key+" ")
	}
	require.Contains(t, offered(t, "group alter g-tuned --config share.iso"), "share.isolation.level=")
}

func (g *guardedNode) testCopyAndDeleteOffsets(t *testing.T) {
	g.topic(t, "t-used", "1\n2\n3\n")
	g.topic(t, "t-unused", "")
	g.topic(t, "t-dropped --partitions 2", "")
	runSteps(t, []step{
		{exitOK, "", "group reset g-old --topic t-used --topic t-dropped --to 2 -y" + g.reader, "new group"},
		{exitOK, "", "group copy-offsets g-old g-new --dry-run" + g.reader, `t-used +0 +- +2 +- +1\ndry run`},
		{exitFailed, "", "group describe g-new" + g.reader, "does not exist"},
		{exitFailed, "", "group copy-offsets g-old g-new -y" + g.watcher, "requires the permission read"},
		{exitFailed, "", "group copy-offsets g-old g-new -t t-unused -y" + g.reader, "no committed offsets in topic t-unused"},
		{exitUsage, "", "group copy-offsets g-old g-old" + g.reader, "the same group"},
		{exitOK, "y\n", "group copy-offsets g-old g-new" + g.reader, "new group g-new in 3 partitions"},
		{exitFailed, "", "group copy-offsets g-old g-new --share -y" + g.reader, "exists with the type classic"},
		{exitOK, "", "group copy-offsets g-old g-queue --share -y" + g.reader, "new share group g-queue"},
		{exitOK, "", "group describe g-queue" + g.reader, `share protocol(?s).*t-used +0 +2 +3 +1 `},

		{exitUsage, "", "group delete-offsets g-new" + g.admin, "--topic: is required"},
		{exitFailed, "", "group delete-offsets g-new -t t-dropped -y" + g.reader, "requires the permission delete on group g-new"},
		{exitFailed, "", "group delete-offsets g-new -t t-dropped --dry-run" + g.reader, "requires the permission delete on group g-new"},
		{exitFailed, "", "group delete-offsets g-queue -t t-dropped --dry-run" + g.reader, "permission delete on group g-queue"},
		{exitFailed, "n\n", "group delete-offsets g-new -t t-dropped" + g.admin, "nothing was changed"},
		{exitOK, "", "group delete-offsets g-new -t t-dropped:1 --dry-run" + g.admin, `COMMITTED\nt-dropped +1 +0\ndry run`},
		{exitFailed, "", "group delete-offsets g-queue -t t-dropped:1 -y" + g.admin, "for a whole topic"},
		{exitOK, "", "group delete-offsets g-queue -t t-dropped -y" + g.admin, "group g-queue in 2 partitions"},
	})
	member := g.client(t, kgo.ConsumerGroup("g-new"), kgo.ConsumeTopics("t-used"), kgo.DisableAutoCommit())
	require.Equal(t, "3", string(member.PollRecords(t.Context(), 1).Records()[0].Value), "the copy continues at the source's offset")
	runSteps(t, []step{
		{exitFailed, "", "group copy-offsets g-old g-new -y" + g.reader, "stop its consumers first"},
		{exitFailed, "", "group delete-offsets g-new -t t-used -y" + g.admin, "is subscribed to topic t-used"},
		{exitOK, "", "group delete-offsets g-new -t t-dropped -y -o json" + g.admin, `"applied": true`},
	})
	for id, topics := range map[string][]string{"g-new": {"t-used"}, "g-queue": {"t-used"}, "g-old": {"t-dropped", "t-used"}} {
		described := g.group(t, id, g.admin)
		require.Equal(t, topics, described.Topics(), id)
	}
}

// testDeadLetters follows the walk-through in docs/share-groups.md, but creates the dead-letter topic too late.
func (g *guardedNode) testDeadLetters(t *testing.T) {
	const job = `"key":"/w==","key_encoding":"base64","value":"bad","headers":[{"key":"h","value":null},{"key":"h","value":""}]`
	g.topic(t, "t-failing --partitions 2", "")
	runSteps(t, []step{
		{exitOK, `{"partition":1,` + job + "}", "topic produce t-failing --input-format json" + g.writer, "partition 1"},
		{exitOK, "", "group alter g-failing --config share.auto.offset.reset=earliest" + g.admin, ""},
		{exitOK, "", "group alter g-failing --config errors.deadletterqueue.topic.name=dlq.f" + g.admin, ""},
		{exitOK, "", "topic consume t-failing --share-group g-failing -n 1 --acknowledge reject" + g.reader, "^bad\n$"},
		{exitOK, "", "group describe g-failing" + g.admin, "topic dlq.f, 1 record waiting\n.*does not exist; create it with"},
		{exitOK, "", "group describe g-failing" + g.reader, "1 record waiting\n  the reason requires the permission describe"},
		{exitOK, "", "topic create dlq.f" + g.admin, ""},
		{exitOK, "", "group describe g-failing -o json" + g.admin, `"waiting": 1,(?s).*"problem": "topic dlq.f does not accept`},
		{exitOK, "", "topic alter dlq.f --config errors.deadletterqueue.group.enable=true" + g.admin, ""},
	})
	awaitOutput(t, "group describe g-failing"+g.admin, "dead-letter topic dlq.f, 0 records waiting\n$")
	awaitOutput(t, "group describe g-failing"+g.reader, "1 rejected, 0 at the delivery limit, 1 dead-lettered")
	const resend = "topic resend dlq.f -p 0 --offset 0"
	runSteps(t, []step{
		{exitOK, "", resend + " --dry-run" + g.admin, "value: bad\n  header h(?s).*offset 0 of t-failing-1 would be resent"},
		{exitOK, "", resend + " --copy --dry-run" + g.admin, "has no value(?s).*would be resent to topic t-failing"},
		{exitFailed, "", resend + " --original -y" + g.writer, "requires the permission read on topic dlq.f"},
		{exitFailed, "n\n", resend + " --original" + g.admin, "nothing was changed"},
		{exitOK, "", resend + " --original -y" + g.admin, "^resent the record at offset 0 of t-failing-1 as offset 1 of t-failing-1\n$"},
		{exitFailed, "", "topic resend t-failing -p 1 --offset 0 -y" + g.reader, "requires the permission write on topic t-failing"},
		{exitFailed, "", "topic resend t-failing -p 1 --offset 0 --original -y" + g.admin, "is not a dead-letter record"},
		{exitFailed, "", "topic resend t-failing -p 1 --offset 2 -y" + g.admin, "there is no record at offset 2"},
		{exitFailed, "", "topic resend t-failing -p 1 --offset 0 --to t-typo -y" + g.admin, "topic t-typo does not exist"},
		{exitUsage, "", "topic resend t-failing --offset 0" + g.admin, "are required"},
		{exitFailed, "", "topic consume t-failing --group g-failing -n 1" + g.reader, "use --share-group for a share group"},
		{exitUsage, "", "topic consume t-failing --share-group g-failing -e" + g.reader, "--share-group, --exit"},
	})
	require.Contains(t, typing(t, exitOK, "", "topic consume t-failing --share-group g-failing -n 1 -o json"+g.reader), job)
	awaitOutput(t, "group describe g-failing"+g.admin, "lag 0 records")
}

func (g *guardedNode) testStreamsGroupThatIsNotReady(t *testing.T) {
	client := g.client(t, kgo.MaxVersions(nil)).SeedBrokers()[0]
	none := []kmsg.TaskIDs{}
	join := &kmsg.StreamsGroupHeartbeatRequest{
		Group: "g-unready", MemberID: "thread", RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"secret"}}},
		},
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, err := join.RequestWith(t.Context(), client)
		require.NoError(c, err)
		described := cpnode(t, strings.Fields("group describe g-unready"+g.admin)...).stdout
		require.Contains(c, described, "not ready: These source topics do not exist: secret.")
	}, time.Minute, 100*time.Millisecond)
	hidden := typing(t, exitOK, "", "group describe g-unready"+g.watcher)
	require.Contains(t, hidden, "not ready: A topic of the topology is missing")
	require.NotContains(t, hidden, "secret")
}

func TestApplyGroupConfigs(t *testing.T) {
	t.Parallel()
	n := startDev(t, filepath.Join(t.TempDir(), "data"))
	apply := "apply -f - --endpoints " + n.URL()
	workers := func(config string) string { return "groups: [{name: workers, config: {" + config + "}}]\n" }
	queue := workers("errors.deadletterqueue.topic.name: dlq.jobs, share.record.lock.duration.ms: 45s")
	const topic = `topics: [{name: dlq.jobs, config: {errors.deadletterqueue.group.enable: true}}]`
	runSteps(t, []step{
		{exitOK, queue, apply + " --dry-run", "the dead-letter topic dlq.jobs does not exist"},
		{exitFailed, workers("share.delivery.count.limit: 99") + topic, apply, "must be 2 to 10.*nothing was changed"},
		{exitUsage, workers("share.limit: 3"), apply, "groups, item 1: .*unknown key"},
		{exitUsage, workers("errors.deadletterqueue.topic.name: "), apply, "has no value"},
		{exitUsage, "groups: [{name: a}, {name: a}]", apply, "declared twice"},
		{exitOK, queue + topic, apply, "^create topic dlq.jobs.*\ncreate group-config workers: .*duration.ms=45000\napplied 2 changes\n$"},
		{exitOK, queue + topic, apply + " --prune groups", "^no changes"},
		{exitOK, workers("share.record.lock.duration.ms: 20s"), apply, "update group-config workers: .* 45000 -> 20000"},
		{exitOK, "groups: []", apply, "^no changes"},
		{exitUsage, topic, apply + " --prune groups", "has no groups"},
		{exitOK, "groups: []", apply + " --prune groups --dry-run", "drops failed records"},
		{exitOK, "groups: []", apply + " --prune groups --yes", "delete group-config workers: errors.deadletterqueue.topic.name=dlq.jobs"},
		{exitOK, "groups: []", apply + " --prune groups", "^no changes"},
	})
}

func (g *guardedNode) testOffsetsInTheTrash(t *testing.T) {
	for _, name := range []string{"t-stays", "t-binned", "t-binned-unread"} {
		g.topic(t, name, "1\n")
	}
	const inTrash = "topic t-binned does not exist; if it is in the trash, it keeps the offsets"
	runSteps(t, []step{
		{exitOK, "", "group reset g-binned -t t-stays -t t-binned --to 1 -y" + g.reader, "new group"},
		{exitOK, "", "topic delete t-binned --yes" + g.admin, ""},
		{exitOK, "", "topic delete t-binned-unread --yes" + g.admin, ""},
		{exitOK, "", "group copy-offsets g-binned g-binned-2 -y" + g.reader, `in the trash are not copied \(t-binned\)`},
		{exitFailed, "", "group copy-offsets g-binned g-binned-2 -t t-binned -y" + g.reader, inTrash},
		{exitFailed, "", "group delete-offsets g-binned -t t-binned -y" + g.admin, inTrash},
		{exitOK, "", "topic undelete t-binned" + g.admin, ""},
		{exitOK, "", "group copy-offsets g-binned g-binned-2 -t t-binned -y" + g.reader, "in 1 partition"},
	})
}

func (g *guardedNode) testCopyBeyondTheEnd(t *testing.T) {
	g.topic(t, "t-short", "1\n")
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "t-short", At: 500, LeaderEpoch: -1})
	require.NoError(t, kadm.NewClient(g.client(t)).CommitAllOffsets(t.Context(), "g-far", offsets))
	const warning = "offset 500 is beyond the end of t-short-0, so 1 is used"
	runSteps(t, []step{
		{exitOK, "", "group copy-offsets g-far g-far-2 -y" + g.reader, warning},
		{exitOK, "", "group describe g-far-2" + g.reader, `t-short +0 +1 +1 +0 `},
		{exitOK, "", "group copy-offsets g-far g-far-queue --share -y" + g.reader, warning},
		{exitOK, "", "group describe g-far-queue" + g.reader, `t-short +0 +1 +1 +0 `},
	})
}

func (g *guardedNode) testCopyKeepsMetadata(t *testing.T) {
	g.topic(t, "t-annotated", "1\n")
	admin := kadm.NewClient(g.client(t))
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "t-annotated", At: 1, LeaderEpoch: -1, Metadata: "checkpoint 7"})
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "g-annotated", offsets))
	typing(t, exitOK, "", "group copy-offsets g-annotated g-annotated-2 -y"+g.reader)
	copied, err := admin.FetchOffsets(t.Context(), "g-annotated-2")
	require.NoError(t, err)
	require.Equal(t, "checkpoint 7", copied["t-annotated"][0].Metadata)
}

func (g *guardedNode) testShareConsumerOfADeletedTopic(t *testing.T) {
	g.topic(t, "t-vanishing", "")
	done := make(chan result, 1)
	go func() {
		done <- cpnode(t, strings.Fields("topic consume t-vanishing --share-group g-vanishing"+g.reader)...)
	}()
	awaitOutput(t, "group describe g-vanishing"+g.admin, "1 member")
	typing(t, exitOK, "", "topic delete t-vanishing --yes"+g.admin)
	ended := <-done
	require.Equal(t, exitFailed, ended.code)
	require.Contains(t, ended.stderr, "topic t-vanishing was deleted")
}
