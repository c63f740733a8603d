// Package browse reads pages of records for people: from a node's own state and object store, with or without a Kafka
// listener. It keeps nothing between requests, and checks no permission.
//
//	browser.go  the bounds of a request, and where it begins
//	scan.go     merges the partitions, and reads only those whose records may come next
//	stream.go   one partition: its rows, and what is left of it
//	decode.go   turns a row into records; decoded_filter.go searches whole records
//	filter.go   whether a whole record matches; field_filter.go follows a path in its JSON, and number.go compares numbers
package browse

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// atOnce is how many requests are served at a time. The others wait.
	atOnce = 2
	// timeout includes that wait.
	timeout = 5 * time.Second
)

// budget bounds the work of a request. The record batch that crosses decoded or held is finished, so that each request advances.
type budget struct {
	rows, gets int
	read       int64 // bytes of rows; a larger row is not shown
	decoded    int64 // bytes after decompression
	held       int64 // bytes of records that wait for their turn
	time       time.Duration
	searchTime time.Duration // for searching whole records, which may wait for the registry
}

var defaultBudget = budget{
	rows: 8192, gets: 256, read: 64 << 20, decoded: 128 << 20, held: 16 << 20, time: 2 * time.Second, searchTime: 2 * time.Second,
}

// Browser is safe for concurrent use.
type Browser struct {
	state   ops.Reader
	objects *read.Direct // nil without an object store
	budget  budget
	slots   chan struct{}
}

// New returns a Browser. Without objects it shows inline records only.
func New(state ops.Reader, objects objectstore.Store) *Browser {
	b := &Browser{state: state, budget: defaultBudget, slots: make(chan struct{}, atOnce)}
	if objects != nil {
		b.objects = read.NewDirect(objects)
	}
	return b
}

// Records returns a page for a valid request.
func (b *Browser) Records(ctx context.Context, r *console.RecordsRequest) (*console.RecordsPage, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case b.slots <- struct{}{}:
		defer func() { <-b.slots }()
	case <-ctx.Done():
		return nil, ops.Errorf(ops.Overloaded, "this node is busy reading records for other requests; try again")
	}
	text := r.Filter
	if r.Field != "" { // searchWhole alone selects the records
		text = ""
	}
	s := &scan{Browser: b, request: r, left: b.budget, began: time.Now(), previewer: recordbatch.NewPreviewer(r.FieldBytes, text)}
	s.filter = newFilter(r)
	if err := b.state(s.open); err != nil {
		return nil, err
	}
	return s.run(ctx)
}

// open makes a stream for each partition that is asked for.
func (s *scan) open(tx *store.ReadTx) error {
	id, ok, err := tx.TopicByName(s.request.Topic)
	if err != nil {
		return err
	}
	if !ok {
		return ops.Errorf(ops.InvalidRequest, "topic: %q does not exist", s.request.Topic)
	}
	s.page.TopicID = id.String()
	ranges, err := s.ranges(tx, id)
	for _, r := range ranges {
		if err == nil {
			err = s.openRange(tx, id, r)
		}
	}
	return err
}

// ranges returns the offsets that the request covers in each partition.
func (s *scan) ranges(tx *store.ReadTx, id store.TopicID) ([]console.Range, error) {
	r := s.request
	isRecreated := r.TopicID != "" && r.TopicID != id.String()
	switch {
	case isRecreated && !r.Follow:
		return nil, ops.Errorf(ops.InvalidRequest, "topic: %q was deleted and created again; repeat the search", r.Topic)
	case len(r.Ranges) > 0 && !r.Follow:
		return r.Ranges, nil
	}
	all, err := s.wholePartitions(tx, id)
	if isRecreated {
		return all, err
	}
	known := map[int32]console.Range{}
	for _, newer := range r.Ranges {
		known[newer.Partition] = newer
	}
	for i := range all {
		if newer, isKnown := known[all[i].Partition]; isKnown {
			all[i] = newer
		}
	}
	return all, err
}

// wholePartitions returns a range from the request's offset to the end of the log, for each selected partition.
func (s *scan) wholePartitions(tx *store.ReadTx, id store.TopicID) (all []console.Range, err error) {
	r := s.request
	if r.Partition != nil {
		return []console.Range{{Partition: *r.Partition, From: r.Offset, To: -1}}, nil
	}
	err = tx.LogsOfTopic(id, -1, func(k store.LogKey, l *store.Log) (bool, error) {
		if len(all) == console.MaxPartitions {
			return false, ops.Errorf(ops.InvalidRequest,
				"partition: choose one, since the topic has more than %d; cpnode topic consume reads all partitions", console.MaxPartitions)
		}
		if !l.Deleted {
			all = append(all, console.Range{Partition: k.Partition, From: r.Offset, To: -1})
		}
		return true, nil
	})
	return all, err
}

func (s *scan) openRange(tx *store.ReadTx, id store.TopicID, r console.Range) error {
	key := store.LogKey{Topic: id, Partition: r.Partition}
	l, ok, err := tx.LiveLog(key)
	if err != nil {
		return err
	}
	if !ok {
		return ops.Errorf(ops.InvalidRequest, "partition: the topic has no diskless partition %d", r.Partition)
	}
	if r.To < 0 || r.To > l.HighWatermark {
		r.To = l.HighWatermark
	}
	r.From = max(r.From, l.LogStartOffset, l.DisklessStartOffset)
	if s.request.Since > 0 {
		first, found, err := tx.FirstBatchAtOrAfter(&l, s.request.Since)
		if err != nil {
			return err
		}
		r.From = max(r.From, first.BaseOffset)
		if !found {
			r.From = r.To
		}
	}
	r.From = min(r.From, r.To)
	s.streams = append(s.streams, &stream{log: key, backward: s.request.Backward, asked: r, unread: r, end: l.HighWatermark})
	return nil
}
