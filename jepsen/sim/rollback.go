package sim

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// wroteAfterRollback is the failure of a cluster that reuses an offset after its disks were rolled back.
const wroteAfterRollback = "a rolled-back cluster gives an acknowledged offset to another record"

// eagerPause is the time between the attempts of a writer that does not wait until the nodes are ready.
const eagerPause = time.Millisecond

var rollbackTopic = store.TopicID{0xb, 15: 1}

// volumeSnapshot is a copy of a node's disk.
type volumeSnapshot struct {
	files    map[string][]byte
	entries  []raft.Log
	promises map[string][]byte
}

func (d *disk) snapshot() volumeSnapshot {
	d.log.mu.Lock()
	defer d.log.mu.Unlock()
	return volumeSnapshot{must.Get(d.files()), slices.Clone(d.log.entries), maps.Clone(d.log.promises)}
}

func (d *disk) rollBack(to volumeSnapshot) {
	must.Do(d.restore(to.files))
	d.log.mu.Lock()
	defer d.log.mu.Unlock()
	d.log.entries, d.log.promises = to.entries, to.promises
}

// rollback is a writer of single records, which knows the record at each acknowledged offset.
type rollback struct {
	*mixedLoad
	written      int
	acknowledged map[int64]string
}

// rollBack gives all nodes earlier snapshots of their disks, while the archive has later records. The cluster must reject writes until it
// is restored from the bucket.
func (l *mixedLoad) rollBack(ctx context.Context) {
	l.abandon() // the clients, the drills and the mirror know only one history
	r := &rollback{mixedLoad: l, acknowledged: map[int64]string{}}
	r.atAnyLeader(ctx, "no topic is created", func(ctx context.Context, leader *process) {
		topics := []ops.CreateTopic{{TopicID: rollbackTopic, TopicName: "rolled-back", NumPartitions: 1}}
		must.Get(leader.plane.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: topics}))
	})
	r.mustWrite(ctx)
	snapshots := map[*machine]volumeSnapshot{}
	r.whileOff(ctx, func(m *machine) { snapshots[m] = m.disk.snapshot() })
	within(ctx, mendWithin, "the cluster does not start after the snapshots", l.allReady)
	for range 1 + l.scenario.Seed%20 {
		r.mustWrite(ctx)
	}
	r.atAnyLeader(ctx, "the archive does not catch up", func(ctx context.Context, leader *process) {
		cycle := must.Get(leader.plane.RunWorker(ctx, &api.RunWorkerRequest{Worker: "archiver"}))
		must.Hold(cycle.Error == ops.None, "%s", cycle.Message)
	})

	l.say("all disks are rolled back")
	r.whileOff(ctx, func(m *machine) { m.disk.rollBack(snapshots[m]) })
	r.writeUntilRejected(ctx)
	if l.hasFailed() {
		return
	}
	within(ctx, mendWithin, "the rolled-back cluster serves no consumers", l.allReady)
	l.reach(rolledBack)
	l.loseAll(ctx, l.nodes[0].bucket.Load().Bucket())
	l.rebuilt()
	within(ctx, mendWithin, "the rolled-back cluster is not restored", l.allReady)
	r.mustWrite(ctx)
}

// whileOff cuts the power of all machines, calls fn for each node, and lets the machines start again.
func (r *rollback) whileOff(ctx context.Context, fn func(*machine)) {
	r.beginRebuild(r.lostCluster())
	defer r.rebuilt()
	for _, m := range r.inUse() {
		if p := m.running(); p != nil {
			p.crash(true)
		}
	}
	must.Sleep(ctx, rebuiltAfter)
	for _, m := range r.nodes {
		within(ctx, mendWithin, m.name+" does not end", func() { must.Hold(m.isVacant(), "its process has not been cleared away") })
		fn(m)
	}
}

func (r *rollback) atAnyLeader(ctx context.Context, otherwise string, fn func(context.Context, *process)) {
	within(ctx, settleWithin, otherwise, func() { r.atLeader(ctx, fn) })
}

func (r *rollback) mustWrite(ctx context.Context) {
	r.atAnyLeader(ctx, "no record is written", func(ctx context.Context, leader *process) { must.Do(r.write(ctx, leader)) })
}

// writeUntilRejected writes as soon as a node leads, which is before the node is ready.
func (r *rollback) writeUntilRejected(ctx context.Context) {
	for deadline := time.Now().Add(mendWithin); time.Now().Before(deadline) && !r.hasFailed(); must.Sleep(ctx, eagerPause) {
		for _, m := range r.nodes {
			if p := m.running(); p != nil && p.node.Leading() && ops.HasCode(r.write(ctx, p), ops.ClusterReadOnly) {
				return
			}
		}
	}
	must.Hold(r.hasFailed(), "the rolled-back cluster does not become read-only")
}

// write commits an object of one record, and checks the record's offset.
func (r *rollback) write(ctx context.Context, leader *process) error {
	r.written++
	key, content := fmt.Sprint("rolled-back-", r.written), recordbatch.AppendGap(nil, 1)
	must.Do(r.nodes[0].bucket.Load().Bucket().Objects().Put(ctx, key, bytes.NewReader(content), int64(len(content))))
	batch := ops.PlainBatch(rollbackTopic, 0, 1).At(0, recordbatch.HeaderBytes).Stamped(time.Now().UnixMilli())
	response, err := leader.plane.CommitFile(ctx, &ops.CommitFileRequest{
		ObjectKey: key, Format: 1, UploaderBrokerID: 1, FileSize: recordbatch.HeaderBytes, Batches: []ops.CommitBatch{batch},
	})
	if err != nil {
		return err
	}
	result := response.Batches[0]
	must.Hold(result.Error == ops.None, "%s is rejected: %s", key, result.Error)
	if earlier, isUsed := r.acknowledged[result.AssignedBaseOffset]; isUsed {
		r.fail("%s: offset %d holds %s and %s", wroteAfterRollback, result.AssignedBaseOffset, earlier, key)
	}
	r.acknowledged[result.AssignedBaseOffset] = key
	return nil
}
