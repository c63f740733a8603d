package kafka

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
)

const (
	// maxUnmerged is a little more than the objects that the merger waits for before it begins.
	maxUnmerged = 36
	// mergePatience is longer than all brokers take to pass over one that does not merge.
	mergePatience = time.Minute
	// readTries in a row without a record make an offset unreadable.
	readTries = 10
)

// Lost says whether an object was taken from the store on purpose.
func (l *Load) Lost(key string) bool {
	if l.damager == nil {
		return false
	}
	l.damager.mu.Lock()
	defer l.damager.mu.Unlock()
	return l.damager.lost[key]
}

// awaitMerged waits until the sound objects between the damaged ones are merged, but for the newest. The writer has stopped.
func (d *damager) awaitMerged(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, mergePatience)
	defer cancel()
	left := 0
	err := until(ctx, "a list of files", func() (bool, error) {
		n, err := d.unmerged(ctx)
		if err == nil {
			left = n
		}
		return err == nil && n <= maxUnmerged, err
	})
	if err == nil || left == 0 {
		return err
	}
	d.clients.done(d.logs[0].op(d.id, history.KafkaUnmerged, d.clients.recorder.Now()), none{}, none{},
		fmt.Errorf("%d sound objects are not merged %s after the last fault", left, mergePatience))
	return nil
}

// unmerged counts the producers' and the damager's objects from its oldest sound one on, without the damaged ones.
func (d *damager) unmerged(ctx context.Context) (int, error) {
	oldest, ids := int64(math.MaxInt64), []int64{}
	for after := ""; ; {
		page, err := d.Plane.ListFiles(ctx, &ops.ListFilesRequest{After: after, Limit: 1000, State: "uploaded"})
		if err != nil {
			return 0, err
		}
		for _, f := range page.Files {
			folder, _, _ := strings.Cut(strings.TrimPrefix(f.ObjectKey, d.Prefix), "/")
			if d.sound[f.ObjectKey] {
				oldest, ids = min(oldest, f.FileID), append(ids, f.FileID)
			} else if ops.IsBrokerKey(f.ObjectKey) && !slices.Contains([]string{"merged", "gathered", "fragile"}, folder) {
				ids = append(ids, f.FileID)
			}
		}
		if after = page.Next; after == "" {
			return len(slices.DeleteFunc(ids, func(id int64) bool { return id < oldest })), nil
		}
	}
}

// readAll writes down all that a broker gives of the damaged topics.
func (d *damager) readAll(ctx context.Context, b Broker) error {
	var reads errgroup.Group
	for _, l := range d.logs {
		reads.Go(func() error {
			from, err := d.clients.direct(b)
			if err != nil {
				return err
			}
			defer from.client.Close()
			r := l.op(d.clients.Number(), history.KafkaReadAll, d.clients.recorder.Now())
			r.Node, r.Final = b.Node, true
			records := d.readLog(ctx, from, l)
			if ctx.Err() != nil {
				return fmt.Errorf("reading %s from broker %s: %w", r.Logs[0], b.Node, ctx.Err())
			}
			d.clients.done(r, none{}, &history.Polled{Records: records}, nil)
			return nil
		})
	}
	return reads.Wait()
}

// readLog steps over a damaged batch when it is told of the damage, as an operator would. It ends at any other offset that
// it cannot read, and the checker misses the rest.
func (d *damager) readLog(ctx context.Context, from *direct, l *fragileLog) []history.KafkaRecord {
	records := []history.KafkaRecord{}
	for next, tries := int64(0), 0; next < l.end && tries < readTries && ctx.Err() == nil; {
		read, err := from.readAt(ctx, l.topic, l.partition, next)
		damage, damaged := d.damageIn(l, next, next+1)
		switch {
		case len(read.Records) > 0:
			for _, r := range read.Records {
				records, next, tries = append(records, recordOf(r)), r.Offset+1, 0
			}
		case damaged && errors.Is(err, kerr.KafkaStorageError):
			next, tries = damage.To, 0
		default:
			if !errors.Is(err, kerr.NotLeaderForPartition) { // an election says nothing about the records
				tries++
			}
			_ = sleep.For(ctx, 3*retryAfter)
		}
	}
	return records
}
