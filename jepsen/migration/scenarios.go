package migration

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// calm gives the switch time to seal too early.
func (m *migration) calm(ctx context.Context) {
	m.begin(ctx)
	m.requestSwitch(ctx, longTimeout)
	m.source.awaitFence(ctx, m.topic)
	must.Sleep(ctx, 4*time.Second)
	m.completeSwitch(ctx)
	m.finish(ctx)
}

func (m *migration) killRaftLeader(ctx context.Context) {
	leader := must.Get(m.Cluster.Leader(ctx))
	leader.Kill()
	must.Get(m.Cluster.Leader(ctx))
	must.Do(leader.Start())
	must.Do(m.Cluster.AwaitReady(ctx))
	m.counts["raft leaders killed"]++
}

func (m *migration) killSourceLeader(ctx context.Context) {
	leader := m.source.leader(ctx, m.topic)
	leader.kill()
	m.source.start(leader)
	m.source.awaitHealthy(ctx)
	m.counts["source leaders killed"]++
}

// atEveryStep switches and reverts. The proxy keeps the migration at each step until the leader has been killed.
func (m *migration) atEveryStep(ctx context.Context, kill func(context.Context)) {
	killAt := func(step string, held *rule) {
		if held != nil {
			defer held.release()
			held.await(ctx, 1)
		}
		m.Say("  %s", step)
		kill(ctx)
	}
	proxy := m.source.proxy
	m.begin(ctx)
	killAt("forwarding", nil)
	m.awaitWrites(ctx)

	fencing := proxy.holdRequests(kmsg.IncrementalAlterConfigs)
	m.requestSwitch(ctx, longTimeout)
	killAt("fencing", fencing)
	m.source.awaitFence(ctx, m.topic)
	killAt("fenced", nil)
	m.completeSwitch(ctx)
	killAt("sealed", nil)

	lifting := proxy.holdRequests(kmsg.IncrementalAlterConfigs)
	m.requestRevert(ctx)
	appending, committing := proxy.dropResponses(kmsg.Produce), proxy.holdRequests(kmsg.OffsetCommit)
	killAt("lifting the fence", lifting)
	killAt("appending", appending)
	killAt("committing offsets", committing)
	m.completeRevert(ctx)
}

// loseResponses has producers repeat, after the seal, batches that the source has stored.
func (m *migration) loseResponses(ctx context.Context) {
	m.begin(ctx)
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets} {
		dropping := m.source.proxy.dropResponses(key)
		dropping.await(ctx, 3)
		dropping.release()
		m.awaitWrites(ctx)
	}
	dropping := m.source.proxy.dropResponses(kmsg.Produce)
	dropping.await(ctx, 3)
	m.requestSwitch(ctx, longTimeout)
	m.completeSwitch(ctx)
	dropping.release()
	m.finish(ctx)
}

// writeLate delivers forwarded batches after the seal. Without the fence they are appended above it, like a write that
// had passed Kafka's checks and then stalled.
func (m *migration) writeLate(ctx context.Context, passesFence bool) {
	m.begin(ctx)
	held := m.source.proxy.holdRequests(kmsg.Produce)
	held.await(ctx, 1)
	m.requestSwitch(ctx, longTimeout)
	m.completeSwitch(ctx)
	if passesFence {
		m.source.liftFence(ctx, m.topic)
		must.Sleep(ctx, time.Second) // for all of Kafka's brokers to apply that
	}
	held.release()
	if passesFence {
		m.awaitStatus(ctx, "the alert", func(t *api.MigratingTopic) bool { return t.StrayWrites })
	}
	m.finishWith(ctx, passesFence) // only force gives up records above the seal
}

// abortSwitch lets a switch time out under a new raft leader, before a second one succeeds.
func (m *migration) abortSwitch(ctx context.Context) {
	m.begin(ctx)
	m.requestSwitch(ctx, 10*time.Second)
	m.source.awaitFence(ctx, m.topic)
	m.killRaftLeader(ctx)
	m.awaitStatus(ctx, "the abort", func(t *api.MigratingTopic) bool { return !t.Switching && t.Failure != "" })
	m.source.awaitNoFence(ctx, m.topic)
	m.endTransaction()
	m.awaitWrites(ctx)
	m.requestSwitch(ctx, longTimeout)
	m.completeSwitch(ctx)
	m.requestRevert(ctx)
	m.completeRevert(ctx)
}

// restoreEachState loses all disks three times. Only the first time may the archive lag, since only then does the source
// have all that it lacks.
func (m *migration) restoreEachState(ctx context.Context) {
	restore := func(state ops.PartitionState) {
		m.Restore(ctx, nil, m.flags)
		restored := m.describe(ctx).Migration.State
		must.Hold(restored == state, "%s was restored as %q", state, restored)
		m.counts["restores"]++
		m.startClients(ctx)
	}
	m.begin(ctx)
	must.Sleep(ctx, 2*time.Second) // for the archive to have the topic
	m.member.stop()
	m.writers.stop()
	restore(ops.StateClassic)
	m.awaitWrites(ctx)

	m.member.stop()
	m.writers.stop()
	m.requestSwitch(ctx, longTimeout)
	m.source.awaitFence(ctx, m.topic)
	m.AwaitArchive(ctx)
	restore(ops.StateSwitchPending)

	m.completeSwitch(ctx)
	m.settle(ctx)
	m.awaitStatus(ctx, "the flag", func(t *api.MigratingTopic) bool { return t.State == ops.StatePrefixInRemoteStorage })
	m.AwaitArchive(ctx)
	restore(ops.StatePrefixInRemoteStorage)
	m.finish(ctx)
}

// fill writes batches of one record to the source. Three keys in four are the same.
func (m *migration) fill(ctx context.Context, writer string, records int64) {
	client := connect(m.source.addrs())
	defer client.Close()
	for number := range records {
		r := m.newRecord(writer, number)
		r.Key = []byte("again")
		if number%4 == 0 {
			r.Key = r.Value
		}
		must.Do(client.ProduceSync(ctx, r).FirstErr())
		must.Sleep(ctx, 10*time.Millisecond)
	}
}

// copyGaps copies a log from which compaction has removed whole batches.
func (m *migration) copyGaps(ctx context.Context) {
	const records = 90
	m.createTopic(ctx, -1, map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("100"), "min.cleanable.dirty.ratio": new("0"),
	})
	m.fill(ctx, "updater", records)
	must.Await(ctx, "compaction", func() bool { return len(m.read(ctx, m.source.addrs())) < records/2 })
	m.source.alter(ctx, m.topic, "cleanup.policy", "delete") // so that both sides keep what is left
	must.Sleep(ctx, 2*time.Second)
	m.startCopy(ctx)
	m.history.compare(m.read(ctx, m.source.addrs()), m.read(ctx, m.KafkaAddrs()))
	m.giveUp(ctx)
	m.awaitEnd(ctx)
}

// truncateSource has the only replica lose copied records, and give their offsets to others before cpnode looks again.
func (m *migration) truncateSource(ctx context.Context) {
	m.createTopic(ctx, 1, map[string]*string{"min.insync.replicas": new("1")})
	m.fill(ctx, "before", 30)
	m.startCopy(ctx)
	copied := m.read(ctx, m.KafkaAddrs())
	m.history.compare(m.read(ctx, m.source.addrs()), copied)

	leader, logins := m.source.leader(ctx, m.topic), m.source.proxy.holdRequests(kmsg.SASLHandshake)
	leader.kill()
	segment := filepath.Join(leader.dir, m.topic+"-0", "00000000000000000000.log")
	must.Do(os.Truncate(segment, must.Get(os.Stat(segment)).Size()/2))
	m.source.start(leader)
	m.source.awaitHealthy(ctx)
	m.fill(ctx, "after", 60)
	logins.release()

	var topic *ops.DescribeTopicResponse
	must.Await(ctx, "the copy to stop", func() bool {
		topic = m.describe(ctx)
		must.Hold(topic.Logs[0].HighWatermark == int64(len(copied)/partitions), NotStopped)
		return topic.Migration.StopCause != ""
	})
	must.Hold(topic.Migration.StopCause == ops.StopTruncated, "it stopped for %s", topic.Migration.StopMessage)
	m.giveUp(ctx)
	m.awaitEnd(ctx)
}
