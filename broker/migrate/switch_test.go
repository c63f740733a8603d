package migrate_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

func TestSwitchAndFinish(t *testing.T) {
	m := copying(t)
	member, before := m.source.join(), m.describe().Config
	m.switchOrders()
	m.switchOrders()
	require.Equal(t, fence, m.source.config())
	require.Equal(t, before, m.describe().Config, "the fence is not copied")
	m.here.write("c")
	m.here.requireRecords("0 a", "1 b", "2 c")

	m.archive()
	require.ErrorContains(t, m.finish(), "group billing still has members")
	require.NoError(t, member.CommitRecords(m.ctx, member.PollRecords(m.ctx, 1).Records()...))
	member.Close()
	for range 2 {
		require.NoError(t, m.finish())
	}
	require.EqualValues(t, 2, m.here.committed())
	require.NoError(t, m.start("orders"))
	require.NoError(t, m.requestSwitch(patience, "orders"))
	require.Empty(t, m.status().Topics)
	require.ErrorContains(t, m.revert(api.RevertMigrationRequest{}), "is finished")
}

func TestFlagWaitsForTheArchive(t *testing.T) {
	m := copying(t)
	archiveDown := &m.config.Objects.(*durable).archiveDown
	archiveDown.Store(true)
	m.switchOrders()
	waiting := m.await("the flag waits", func(s topic) bool { return s.Waiting == "the seal is not archived yet" })
	require.Equal(t, ops.StatePrefixWaitingForUpload, waiting.State)
	m.here.write("c")
	archiveDown.Store(false)
	m.await("the flag is set", func(s topic) bool { return s.State == ops.StatePrefixInRemoteStorage })
}

func TestAbortLeavesNoFence(t *testing.T) {
	m := copying(t)
	m.source.create("payments", 1)
	require.NoError(t, m.start("payments"))
	m.holdSwitch("orders", "payments")
	require.ErrorContains(t, m.requestSwitch(patience, "payments"), "together with other topics")
	require.ErrorContains(t, m.revert(api.RevertMigrationRequest{}), "is being switched")

	require.NoError(t, m.requestSwitch(time.Millisecond, "orders", "payments"))
	require.Contains(t, m.awaitPhase("copying").Failure, "timed out")
	require.False(t, m.status("payments").Topics[0].Sealed(), "topics are sealed together")
	require.Equal(t, original, m.source.config())

	// The requests of a former leader arrive late.
	m.source.setConfig(fence)
	m.source.awaitConfig(original)
	_, err := m.BeginSwitch(m.ctx, &ops.BeginSwitchRequest{TopicID: m.describe().TopicID})
	require.NoError(t, err)
	m.awaitPhase("copying")
	m.here.write("c")
}

func TestNewLeaderContinuesTheSwitch(t *testing.T) {
	m := copying(t)
	end := m.holdSwitch("orders")
	require.NoError(t, m.node.Close())
	m.source.setConfig(original) // as if the fence had not arrived
	end(kgo.TryCommit)
	m.startNode()
	m.awaitPhase("switched")
	require.Equal(t, fence, m.source.config())
	m.here.write("c")
	m.here.requireRecords("0 a", "1 b", "2 held", "4 c")
}

func TestForcedSwitch(t *testing.T) {
	m := copying(t)
	m.holdSwitch("orders")
	m.stopSource()
	_, err := m.SwitchMigration(m.ctx, &api.SwitchMigrationRequest{Topics: orders, TimeoutMs: patience.Milliseconds(), Force: true})
	require.NoError(t, err)
	m.awaitPhase("switched")
	m.here.write("c")
	m.here.requireRecords("0 a", "1 b", "4 c")
	m.archive()
	require.NoError(t, m.finish())
}

func TestStrayWritesAreReported(t *testing.T) {
	m := copying(t)
	m.switchOrders()
	m.source.setConfig(original)
	require.False(t, m.await("the missing fence is seen", func(s topic) bool { return s.Problem != "" }).StrayWrites)
	require.EqualValues(t, 1, m.metric("problems"))
	m.source.write("stray")
	m.await("the record is seen", func(s topic) bool { return s.StrayWrites })
	require.EqualValues(t, 1, m.metric("stray_write_topics"))
	require.EqualValues(t, 2, m.describe().Logs[0].HighWatermark)

	m.switchOrders()
	require.Equal(t, fence, m.source.config())
}

func TestRestoredCopyHasTheForwardedRecords(t *testing.T) {
	m := copying(t)
	point := m.archive()
	m.here.write("c")
	m.restore(point)
	m.here.write("d")
	m.here.requireRecords("0 a", "1 b", "2 c", "3 d")
}

// loseSwitch restores the state from before a switch, and from before the record c.
func loseSwitch(t *testing.T) *migration {
	m := copying(t)
	point := m.archive()
	m.here.write("c")
	m.switchOrders()
	m.restore(point)
	require.Equal(t, ops.StopFence, m.awaitPhase("stopped").StopCause)
	require.Equal(t, fence, m.source.config())
	return m
}

func TestLostSwitchIsRepeated(t *testing.T) {
	m := loseSwitch(t)
	m.switchOrders()
	m.here.write("d")
	m.here.requireRecords("0 a", "1 b", "2 c", "3 d")
}

func TestRestoredSwitchContinuesButNotInADrill(t *testing.T) {
	m := copying(t)
	end := m.holdSwitch("orders")
	point := m.archive()
	require.NoError(t, m.node.Close())
	m.source.setConfig(original)
	end(kgo.TryAbort)

	drill := point
	drill.ReadOnly = true
	m.restore(drill)
	require.Contains(t, m.status().Problem, "read-only")
	require.ErrorContains(t, m.requestSwitch(patience, "orders"), "read-only")
	m.here.requireRecords("0 a", "1 b")
	require.Equal(t, original, m.source.config())

	m.restore(point)
	m.awaitPhase("switched")
}
