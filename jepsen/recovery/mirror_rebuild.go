package recovery

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/jepsen/spoil"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	comparedMerges  = "compared merged objects"
	corruptedInputs = "corrupted inputs of merges"

	rebuiltBytesMetric    = "cpnode_mirror_rebuilt_bytes_total"
	rebuildFailuresMetric = "cpnode_mirror_rebuild_failures_total"
)

func (m *mirrored) stores() spoil.Stores {
	return spoil.Stores{Plane: m.current.client, Source: m.bucket.objects, Copy: m.target.objects}
}

// awaitRebuilding replaces the mirror with a new process, and waits until that process has rebuilt an object.
func (m *mirrored) awaitRebuilding(ctx context.Context) {
	m.mirror.Kill()
	m.mirror = m.startMirror(true)
	must.RetryWithin(ctx, longPatience, "a rebuilt object", func() {
		must.Sleep(ctx, mirrorInterval)
		must.Hold(m.mirror.counter(ctx, rebuiltBytesMetric) > 0, "the mirror has rebuilt nothing")
	})
}

// refuseMerged has the target reject merged objects, and accept all other objects and the segments.
func (m *mirrored) refuseMerged(ctx context.Context) {
	m.awaitRebuilding(ctx)
	m.refusePuts(ctx, spoil.IsMerged)
}

// corruptInputs corrupts each data object in the copy soon after its arrival, until the mirror has rejected several inputs of merges.
func (m *mirrored) corruptInputs(ctx context.Context) {
	const wantedFailures = 3
	m.awaitRebuilding(ctx)
	deadline := time.Now().Add(longPatience)
	var victims []spoil.Victim
	for before := m.mirror.counter(ctx, rebuildFailuresMetric); m.mirror.counter(ctx, rebuildFailuresMetric) < before+wantedFailures; {
		must.Hold(time.Now().Before(deadline), "the mirror does not report the corruption of %d objects", len(victims))
		victims = m.stores().CorruptInputs(ctx, m.Random, victims)
		must.Sleep(ctx, mirrorInterval)
	}
	for _, v := range victims {
		m.stores().Restore(ctx, v)
	}
	m.counts[corruptedInputs] += len(victims)
	m.drill(ctx)
}
