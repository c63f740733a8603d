package journal

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/internal/records"
	"github.com/cpnode/cpnode/registry/internal/refusal"
)

// Plan decides on the records of a change, and returns none if there is nothing to change. It may be called several times.
type Plan func(*View) ([]records.Record, error)

// errConflict means that another batch has the generation, so that this one was not appended and never will be.
var errConflict = errors.New("another broker changed the registry at the same time")

// Update appends the records of a plan, provided that no broker has appended any since the view that it decided on.
// Otherwise it plans again. If the store fails, the records may still be appended later, on the same condition.
func (j *Journal) Update(ctx context.Context, plan Plan) error {
	view, planned, err := j.plan(ctx, plan)
	if err != nil || len(planned) == 0 { // most registrations find their schema, and need not wait for writers
		return err
	}
	if err := j.writing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer j.writing.Release(1)
	for {
		err = j.append(ctx, view, planned)
		if err == nil {
			return j.secureIDs(ctx, view, planned)
		}
		if !errors.Is(err, errConflict) {
			return err
		}
		view, planned, err = j.plan(ctx, plan)
		if err != nil || len(planned) == 0 {
			return err
		}
	}
}

func (j *Journal) plan(ctx context.Context, plan Plan) (*View, []records.Record, error) {
	view, err := j.Sync(ctx)
	if err != nil {
		return nil, nil, err
	}
	planned, err := plan(view)
	if err == nil && len(planned) > 0 && view.ReadOnly != nil {
		err = refusal.NotPermitted.Errorf("The registry is read-only: %v", view.ReadOnly)
	}
	return view, planned, err
}

// append returns errConflict if the caller must plan again.
func (j *Journal) append(ctx context.Context, view *View, planned []records.Record) error {
	if view.topic.IsZero() {
		if err := j.checkNoTrashedCopy(ctx); err != nil {
			return err
		}
		if err := j.client.createTopic(ctx); err != nil {
			return fmt.Errorf("cannot create the topic %s: %w", Topic, err)
		}
		return errConflict
	}
	// A migration raises the control plane's highest id without any record in the topic, so a writer must ask each time.
	if err := j.exchangeIDs(ctx, view); err != nil {
		return err
	}
	if view.Marker() != view.marker || view.began <= j.refused.syncs { // it has learned more since it planned
		return errConflict
	}
	marker := view.nextMarker(planned)
	marker.Generation = max(marker.Generation, j.usedGeneration(view)+1)
	err := j.send(ctx, view, append(view.withLegacyTombstones(planned), records.OfMarker(&marker)), &marker)
	if errors.Is(err, errConflict) {
		j.metrics.conflicts.Inc()
		j.refused = refusedGeneration{view.Index, marker.Generation, j.syncs.Load()}
	}
	return err
}

// withLegacyTombstones repeats tombstones in the other spelling of their keys. Compaction would otherwise keep the values.
func (v *View) withLegacyTombstones(planned []records.Record) []records.Record {
	for _, r := range planned {
		r.LegacyKey = v.LegacyKey(&r)
		if r.LegacyKey != nil && r.IsTombstone() {
			planned = append(planned, r)
		}
	}
	return planned
}

// usedGeneration lets the registry go on if somebody has deleted the marker, whose generations are still taken. The view
// must be from after the refusal, so that it has the batch that took the generation.
func (j *Journal) usedGeneration(view *View) int64 {
	if j.refused.index != view.Index {
		return 0
	}
	return j.refused.generation
}

// send repeats a batch until its outcome is known. That is safe, since the log accepts one batch for each generation.
func (j *Journal) send(ctx context.Context, view *View, batch []records.Record, marker *records.Marker) error {
	encoded, err := encodeBatch(batch, producerOf(marker.Generation))
	if err != nil {
		return err
	}
	j.awaited.Store(marker)
	for retry := 0; ; retry++ {
		offset, err := j.client.produce(ctx, view.topic, encoded)
		switch {
		case err == nil: // also for a batch that was taken for the duplicate of another broker's
			return j.confirm(ctx, view, offset)
		case errors.Is(err, kerr.InvalidProducerEpoch) || errors.Is(err, kerr.OutOfOrderSequenceNumber):
			return j.settleRefused(ctx)
		case errors.Is(err, kerr.MessageTooLarge):
			return refusal.SchemaTooLarge.Errorf("The change is larger than max.message.bytes of the topic %s", Topic)
		case !isRetriable(err) || retries.Wait(ctx, retry) != nil:
			return fmt.Errorf("cannot write to the topic %s: %w", Topic, err)
		}
	}
}

// settleRefused finds out whether an earlier attempt had appended a batch whose generation is now taken.
func (j *Journal) settleRefused(ctx context.Context) error {
	if _, err := j.Sync(ctx); err != nil {
		return err
	}
	return j.outcome()
}

func (j *Journal) outcome() error {
	if j.awaited.Load() != nil {
		return errConflict
	}
	return nil
}

func isRetriable(err error) bool {
	code, fromBroker := errors.AsType[*kerr.Error](err)
	return !fromBroker || code.Retriable
}

// confirm reads the batch at offset into the index, and returns errConflict unless it is the awaited one.
func (j *Journal) confirm(ctx context.Context, view *View, offset int64) error {
	for retry := 0; ; retry++ {
		err := j.readPast(ctx, view, offset)
		if err == nil {
			return j.outcome()
		}
		if retries.Wait(ctx, retry) != nil {
			return fmt.Errorf("cannot read the topic %s: %w", Topic, err)
		}
	}
}

func (j *Journal) readPast(ctx context.Context, view *View, offset int64) error {
	if err := j.reading.Acquire(ctx, 1); err != nil {
		return err
	}
	defer j.reading.Release(1)
	if j.follower.index != view.Index {
		return errors.New("it was replaced")
	}
	return j.readTo(ctx, offset+1)
}

// producer is the idempotent producer of a batch.
type producer struct {
	id    int64
	epoch int16
}

// firstProducerID is above the ids that brokers and Kafka give to clients.
const firstProducerID = ops.MinProducerID + 1<<62

// producerOf gives each generation an epoch of its own.
func producerOf(generation int64) producer {
	return producer{firstProducerID + generation/math.MaxInt16, int16(generation % math.MaxInt16)}
}
