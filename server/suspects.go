package server

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/storeio/suspect"
	"github.com/cpnode/cpnode/ops"
)

const (
	// A process sends at most one report of suspectsPerReport objects in each suspectReportPause.
	suspectsPerReport    = 100
	suspectReportPause   = 250 * time.Millisecond
	suspectReportTimeout = 10 * time.Second
	// suspectRetryPause follows a report that has not reached the leader.
	suspectRetryPause = 2 * time.Second
)

// objectReporter is the part of the control plane that receives the objects which a process cannot read.
type objectReporter interface {
	ReportObjects(context.Context, *api.ReportObjectsRequest, ...api.Option) (*api.ReportObjectsResponse, error)
}

// reportSuspects sends the leader the objects and the files of tables that the readers of this process fail to read.
func (h *host) reportSuspects(leader objectReporter) {
	if h.guarded != nil {
		h.background(func(ctx context.Context) { forwardSuspects(ctx, suspect.Of(h.guarded), "", leader) })
	}
	if h.tableStore != nil {
		h.background(func(ctx context.Context) {
			forwardSuspects(ctx, suspect.Of(h.tableStore.Objects), walk.TablesPrefix, leader)
		})
	}
}

// forwardSuspects puts prefix before each key. It runs until ctx ends.
func forwardSuspects(ctx context.Context, suspects *suspect.Queue, prefix string, leader objectReporter) {
	for wake.Wait(ctx, suspects.Ready()) == nil {
		keys := suspects.Take(suspectsPerReport)
		pause := suspectReportPause
		err := sendSuspects(ctx, keys, prefix, leader)
		// The leader would reject an invalid report again.
		if err != nil && !ops.HasCode(err, ops.InvalidRequest) {
			pause = suspectRetryPause
			for _, key := range keys {
				suspects.PutBack(key)
			}
		}
		_ = sleep.For(ctx, pause) // the loop's condition notices the end of ctx
	}
}

func sendSuspects(ctx context.Context, keys []string, prefix string, leader objectReporter) error {
	if len(keys) == 0 {
		return nil
	}
	request := &api.ReportObjectsRequest{}
	for _, key := range keys {
		request.ObjectKeys = append(request.ObjectKeys, prefix+key)
	}
	ctx, cancel := context.WithTimeout(ctx, suspectReportTimeout)
	defer cancel()
	_, err := leader.ReportObjects(ctx, request)
	return err
}
