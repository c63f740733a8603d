package journal

import (
	"context"
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/records"
)

// The marker goes with the topic's records if somebody deletes them. So the control plane keeps the highest id too.

// recordedIDs says that the control plane has the ids of an index up to highest, and that the index has those of the control plane.
type recordedIDs struct {
	index   *index.Index
	highest int32
}

// RecordIDs is exchangeIDs, but makes no call if the control plane is known to have the view's highest id.
func (j *Journal) RecordIDs(ctx context.Context, view *View) error {
	if last := j.recorded.Load(); last != nil && last.index == view.Index && last.highest >= view.Marker().MaxID {
		return nil
	}
	return j.exchangeIDs(ctx, view)
}

// exchangeIDs gives the control plane the highest id of a view, and the view's index that of the control plane.
func (j *Journal) exchangeIDs(ctx context.Context, view *View) error {
	if view.topic.IsZero() {
		return nil
	}
	response, err := j.config.Plane.RecordSchemaID(ctx, &ops.RecordSchemaIDRequest{ID: view.Marker().MaxID})
	if err != nil {
		return fmt.Errorf("cannot record the highest schema id: %w", err)
	}
	view.Apply([]index.Entry{index.UsedID(response.HighestID)})
	j.recorded.Store(&recordedIDs{view.Index, response.HighestID})
	return nil
}

var errReplaced = errors.New("records of the topic " + Topic + " were deleted meanwhile")

// secureIDs precedes the acknowledgement of new ids. They must be recorded before the topic is deleted, because a broker asks
// for the highest only once after that.
func (j *Journal) secureIDs(ctx context.Context, view *View, appended []records.Record) error {
	if view.nextMarker(appended).MaxID == view.marker.MaxID {
		return nil
	}
	if err := j.RecordIDs(ctx, view); err != nil {
		return err
	}
	now, err := j.Sync(ctx)
	if err == nil && now.Index != view.Index {
		return errReplaced
	}
	return err
}
