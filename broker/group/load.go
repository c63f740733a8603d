package group

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
)

// loadBatchSize is the number of groups that one request loads, which matters when a broker takes over many groups.
const loadBatchSize = 500

// memberReadConcurrency bounds the groups whose members are read at the same time.
const memberReadConcurrency = 16

// load queues a group to be read from the control plane in the background.
func (t *term) load(g *group) {
	t.groups[g.id] = g
	t.unloaded = append(t.unloaded, g)
	if !t.loading {
		t.loading = true
		t.running.Go(t.loadAll)
	}
}

// loadAll loads the queued groups in batches until the queue is empty. A group without a row is created only if a request needs that
// (serveUnstored). A group whose row names another coordinator is claimed if that coordinator is gone (claimOrphans).
func (t *term) loadAll() {
	for {
		batch := t.nextUnloaded()
		if len(batch) == 0 {
			return
		}
		ids := make([]string, len(batch))
		for i, g := range batch {
			ids[i] = g.id
		}
		var reading errgroup.Group
		var unstored, foreign []*group
		reading.SetLimit(memberReadConcurrency)
		done, err := t.describeRows(t.ctx, ids, func(i int, row *ops.DescribedGroup) {
			switch {
			case row.Error == ops.GroupIDNotFound && t.config.Placement != nil:
				unstored = append(unstored, batch[i])
			case row.Error == ops.None && !t.isCoordinator(row.BrokerID, row.BrokerEpoch) && t.config.Placement != nil:
				foreign = append(foreign, batch[i])
			// There are no member rows to read: the group has never had the consumer type, or has the consumer type and no members.
			case row.Sequence == 0 || (row.Type != "" && row.Members == 0):
				t.loaded(batch[i], row, nil)
			default:
				reading.Go(func() error { t.loadMembers(batch[i], row); return nil })
			}
		})
		_ = reading.Wait()
		if err != nil {
			t.notLoaded(batch[done:], err)
		}
		if len(unstored) > 0 {
			t.create(t.serveUnstored(unstored))
		}
		if len(foreign) > 0 {
			t.claimOrphans(foreign)
		}
	}
}

// isCoordinator reports whether a row or a claim names this broker, in this term.
func (t *term) isCoordinator(brokerID int32, brokerEpoch int64) bool {
	return brokerID == t.brokerID && brokerEpoch == t.brokerEpoch
}

// describeRows calls do with the row of each group, and returns the number of rows read.
func (c *Coordinator) describeRows(ctx context.Context, ids []string, do func(i int, row *ops.DescribedGroup)) (int, error) {
	return split.Each(ids, min(loadBatchSize, c.limits.Items), func(first int, batch []string) error {
		reply, err := c.plane.DescribeGroups(ctx, &ops.DescribeGroupsRequest{GroupIDs: batch})
		for i := 0; err == nil && i < len(batch); i++ {
			do(first+i, &reply.Groups[i])
		}
		return err
	})
}

// nextUnloaded dequeues the next batch of groups to load. An empty batch means that loadAll must stop.
func (t *term) nextUnloaded() []*group {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := min(len(t.unloaded), loadBatchSize)
	batch := t.unloaded[:n:n]
	t.unloaded = t.unloaded[n:]
	t.loading = n > 0
	return batch
}

// loadMembers reads a group's member rows, and then finishes loading the group.
func (t *term) loadMembers(g *group, row *ops.DescribedGroup) {
	members, err := t.readMembers(g)
	if err != nil {
		t.notLoaded([]*group{g}, err)
		return
	}
	t.loaded(g, row, members)
}

func (t *term) loaded(g *group, row *ops.DescribedGroup, members []loadedMember) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !g.dropped {
		g.resume(row, members)
	}
}

// notLoaded drops groups that could not be loaded, and fails their parked requests with COORDINATOR_NOT_AVAILABLE.
func (t *term) notLoaded(groups []*group, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.config.Logger.Warn("kafka: cannot load consumer groups", "groups", len(groups), "error", err)
	for _, g := range groups {
		if !g.dropped {
			g.drop(kerr.CoordinatorNotAvailable.Code)
		}
	}
}

// resume restores a group from its stored state, and serves the parked requests. The group is dropped instead if the row does not name this
// broker as the coordinator.
func (g *group) resume(d *ops.DescribedGroup, members []loadedMember) {
	if d.Error != ops.None || !g.term.isCoordinator(d.BrokerID, d.BrokerEpoch) {
		g.drop(kerr.NotCoordinator.Code)
		return
	}
	g.used = g.term.now()
	g.epoch = d.GroupEpoch
	g.loaded = true
	g.writes.sequence = d.Sequence
	g.configure(d.Config)
	switch d.Type {
	case ops.ConsumerGroupType:
		g.useConsumerType(d.Generation).resume(members)
	case ops.ShareGroupType:
		g.useShareType(d.Generation).resume(members)
	case ops.StreamsGroupType:
		g.useStreamsType(d.Generation).resume(d.State, members)
	default:
		g.resumeClassic(d)
		for _, m := range members { // member rows that an interrupted conversion of the group's type left
			g.record(&change{removed: m.ID, staged: true}, nil)
		}
	}
	g.scheduleCheck(g.nextDeadline())
	g.serveParked()
}

func (g *group) serveParked() {
	parked := g.parked
	g.parked = nil
	for _, do := range parked {
		do(g, 0)
	}
}

// resumeClassic restores a classic group from its row. If the group was stored during a rebalance, the members get a new rebalance timeout
// in which to rejoin.
func (g *group) resumeClassic(d *ops.DescribedGroup) {
	g.protocolType = d.ProtocolType
	g.generation = max(d.Generation, 0)
	g.lastIssued = max(d.Generation, 0)
	if g.persisted = len(d.State) > 0; g.persisted {
		s, err := decodeState(d.State)
		if err != nil {
			// The members will rejoin. The generations that they were given are unknown, so the next generation is far higher.
			g.log().Error("kafka: cannot decode the stored state of a consumer group; starting it empty", "error", err)
			g.lastIssued += 2 * reservedGenerations
			g.writes.failed = true // the row still counts members; unloadIdle corrects the row if no member rejoins
		} else {
			g.restore(s)
		}
	}
	// lastIssued is the highest generation that earlier coordinators may have issued. This coordinator must store a new range of reserved
	// generations before issuing any, so that no generation is issued twice.
	g.reserved = g.lastIssued
	if g.phase == preparing {
		g.waitForJoins(g.term.now().Add(g.rebalanceTimeout()))
	}
}
