package mirror

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/store"
)

// backlog is the state of a mirror that cannot follow the source segment by segment: during the first copy, after falling behind the
// source's window, and after a restore at the source. Each pass takes the source's newest state, and copies the objects needed by that
// state. If the source has deleted some of the objects meanwhile, another pass copies the difference. The copy keeps the previous state
// until a pass has copied everything.
type backlog struct {
	// predecessor describes the cluster whose state the copy holds, and is nil if the copy has no state yet.
	predecessor *ancestry
	present     *walk.Listing // the objects in the target; nil until the target is listed
}

// ancestry holds the properties that distinguish a cluster restored from another cluster from an unrelated cluster.
type ancestry struct {
	cluster string
	epoch   int32
	topics  map[store.TopicID]bool
}

// ancestryOf returns the cluster ID, Kafka leader epoch and topic IDs of a replayed state. These values show whether a cluster was restored
// from another cluster.
func ancestryOf(r *replay.Replayer) (*ancestry, error) {
	a := &ancestry{cluster: r.Point.ClusterID, epoch: r.Machine.Lineage().LeaderEpoch, topics: map[store.TopicID]bool{}}
	return a, r.State.View(func(tx *store.ReadTx) error {
		return tx.Topics(store.TopicID{}, func(id store.TopicID, _ *store.Topic) (bool, error) {
			a.topics[id] = true
			return true, nil
		})
	})
}

// continues reports whether a is the same cluster as earlier, or was restored from earlier. A restored cluster has a higher leader epoch,
// because every restore raises the epoch. A restored cluster also shares a topic ID, which cannot be a coincidence because topic IDs are
// random. If earlier has no topics, the epoch alone decides.
func (a *ancestry) continues(earlier *ancestry) bool {
	if a.cluster == earlier.cluster {
		return true
	}
	sharesTopic := len(earlier.topics) == 0
	for id := range earlier.topics {
		sharesTopic = sharesTopic || a.topics[id]
	}
	return sharesTopic && a.epoch > earlier.epoch
}

// fallBehind stops following segments, and makes the mirror catch up from a whole state. Any sweep is canceled: the catch-up lists the
// target once, and a sweep must not delete objects that the listing reports as present.
func (m *mirror) fallBehind() error {
	m.sweeps.cancel()
	predecessor, err := ancestryOf(m.scratch)
	if err != nil {
		return stop("the scratch state cannot be read: %w", err)
	}
	m.enterBehind(predecessor)
	m.Logger.Info("the source's segments do not continue the copy, so the mirror catches up from a newer state",
		"cluster", m.upstream.owner.ClusterID)
	return nil
}

// catchUp makes one pass while the mirror is behind. The pass copies the objects of the source's newest state, publishes the state as a
// base, and puts the mirror in step. If the source has deleted some of the objects meanwhile, the mirror stays behind, and the next step
// makes another pass.
func (m *mirror) catchUp(ctx context.Context) error {
	if err := m.takeNewestState(ctx); err != nil {
		return err
	}
	if err := m.copyClaim(ctx); err != nil {
		return err
	}
	// Only the first pass lists the target. Each upload is added to the listing, so a later pass copies only the difference.
	if m.backlog.present == nil {
		present, err := m.listTarget(ctx, nil)
		if err != nil {
			return err
		}
		m.backlog.present = present
	}
	lost, err := m.copyState(ctx, m.scratch, m.backlog.present, nil)
	if errors.Is(err, errOutdated) {
		return nil
	}
	if err == nil {
		err = m.publishBase(ctx)
	}
	if err != nil {
		return err
	}
	m.retryQueue = retryQueue{}
	m.retryQueue.add(lost)
	m.Logger.Info("the copy can be restored", "cluster", m.scratch.Point.ClusterID, "index", m.scratch.Point.Index)
	m.scratch.Last = m.scratch.Point.Index // the base omits later Raft-internal entries, so their segment must be copied
	m.upstream.isReviewDue = true
	return m.enterInStep()
}

// takeNewestState advances the scratch state to the end of the source's archive, starting again from a base if necessary. The mirror stops
// if an unrelated cluster has taken over the source, which means a cluster not restored from the predecessor, the cluster in the copy.
func (m *mirror) takeNewestState(ctx context.Context) (err error) {
	c := m.upstream.listed
	from := replay.Source{Objects: m.Source}
	if m.scratch != nil && m.scratch.Point.ClusterID == m.upstream.owner.ClusterID {
		// A digest mismatch means that the source's log has diverged from the copy's log. After any other error, start again from a base.
		err := m.scratch.Continue(ctx, from, c)
		if errors.Is(err, replay.ErrDigest) {
			return errOtherHistory(err)
		}
		if err == nil {
			return nil
		}
	}
	m.closeScratch()
	if m.scratch, err = replay.Start(ctx, from, c, m.scratchPath()); err != nil {
		return err
	}
	found, err := ancestryOf(m.scratch)
	if earlier := m.backlog.predecessor; err == nil && earlier != nil && !found.continues(earlier) {
		return stop("cluster %s has taken over the source, and was not restored from cluster %s: %s",
			found.cluster, earlier.cluster, useAnotherTarget)
	}
	if err != nil {
		m.closeScratch()
	}
	return err
}

// copyState copies the objects needed by a state, except the objects in the listing present, and returns the lost objects. Objects for
// which suspects returns true are verified in the target, and replaced if corrupt; suspects may be nil. copyState returns errOutdated if
// the source has already deleted objects of the state.
func (m *sides) copyState(ctx context.Context, r *replay.Replayer, present *walk.Listing, suspects func(walk.Need) bool) (losses, error) {
	now := time.Now()
	// The first traversal only counts the missing objects, for the progress log. The second traversal copies the objects.
	missing := &tally{present: present}
	if err := r.State.View(func(tx *store.ReadTx) error { return new(walk.References).All(tx, now, missing) }); err != nil {
		return losses{}, err
	}
	t := m.newTransfer(ctx, present)
	t.isBulk = true
	t.suspects = suspects
	defer m.showProgress(t, missing)()
	err := r.State.View(func(tx *store.ReadTx) error { return new(walk.References).All(tx, now, t) })
	lost, failure := t.finish(r.Point.ClusterID, r.Point.Index)
	if failure != nil || err != nil {
		return lost, cmp.Or(failure, err)
	}
	m.metrics.lost.replace(lost)
	// t.inaccessible is an error if the target refused to serve a suspect object, which therefore could not be verified.
	return lost, t.inaccessible
}
