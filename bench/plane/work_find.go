package plane

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// A fetch is of ten batches in each of ten partitions.
const (
	fetchPartitions = 10
	fetchRows       = 10
)

// findSpread is how much smaller the state of three nodes is: what a fetch costs
// beyond one node does not depend on it, and loading it does.
const findSpread = 10

// find measures find-batches over many batches against bare reads of as many rows.
func (r *runner) find() {
	r.findOn(r.many(1))
	for _, nodes := range r.options.Nodes {
		if nodes == 1 {
			continue
		}
		batches := r.options.Scale.Batches / findSpread
		r.step("load %d batches on %d nodes", batches, nodes)
		s := r.newStored(nodes, batches, storedPartitions(batches, 1000))
		r.findOn(s)
		s.remove()
	}
}

func (r *runner) findOn(s *stored) {
	r.withBareRows(s.topic.partitions, s.batches/s.topic.partitions, func(bare *bareRows) {
		line := r.findAt(s, bare, raftnode.Stale, "stale")
		line.atMost("p50 at most 2.5x bare reads", line.Floor.P50Ratio, 2.5)
		line = r.findAt(s, bare, raftnode.Linearizable, "linearizable")
		seeks := r.measure(1, r.options.Duration/4, func(context.Context, int) error { return bare.scan(fetchPartitions, fetchRows) })
		line.Note = "the same rows by 10 bare seeks, without their object keys: p50 " + latency(seeks.figures().P50)
		s.overHTTP(func(client *api.Client) { r.findHTTP(s, client) })
	})
}

func (s *stored) findSetup(how string) string {
	return fmt.Sprintf("%s, 1 client, 10 x 10 of %d, %d partitions, %s", nodesText(len(s.nodes)), s.batches, s.topic.partitions, how)
}

func (r *runner) findAt(s *stored, bare *bareRows, level raftnode.Level, levelName string) *Line {
	setup := s.findSetup(levelName)
	r.step("find: %s", setup)
	ours, bound := r.point(1, s.find(s.findBatches(level)), func(context.Context, int) error { return bare.read(fetchPartitions, fetchRows) })
	return r.add("find", setup, "fetches/s", ours.figures()).against("bare bbolt, 100 rows by key", bound.figures())
}

// findHTTP measures stale fetches over HTTP against the same in process.
func (r *runner) findHTTP(s *stored, client *api.Client) {
	setup := s.findSetup("stale, HTTP")
	r.step("find: %s", setup)
	overHTTP := s.find(func(ctx context.Context, q *ops.FindBatchesRequest) (*ops.FindBatchesResponse, error) {
		return client.FindBatches(ctx, q, api.Stale())
	})
	ours, bound := r.point(1, overHTTP, s.find(s.findBatches(raftnode.Stale)))
	r.add("find", setup, "fetches/s", ours.figures()).against("in process", bound.figures())
}

// finder answers one fetch.
type finder func(context.Context, *ops.FindBatchesRequest) (*ops.FindBatchesResponse, error)

func (c *cluster) findBatches(level raftnode.Level) finder {
	return func(ctx context.Context, q *ops.FindBatchesRequest) (*ops.FindBatchesResponse, error) {
		return read[ops.FindBatchesResponse](ctx, c, level, q)
	}
}

// find is a call that fetches at random places.
func (s *stored) find(send finder) call {
	return func(ctx context.Context, _ int) error {
		answer, err := send(ctx, s.fetch(fetchPartitions, fetchRows))
		if err != nil {
			return err
		}
		return checkFetch(answer, fetchRows)
	}
}
