package journal

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/records"
)

// readTo applies the records up to an offset, and any further ones that come with them. The caller holds j.reading.
func (j *Journal) readTo(ctx context.Context, end int64) error {
	var applying sync.WaitGroup // one response, while the next is fetched
	defer applying.Wait()
	for f := &j.follower; f.offset < end; {
		fetched, next, err := j.client.fetch(ctx, f.topic, f.offset)
		if err != nil {
			return err
		}
		applying.Wait()
		applying.Go(func() {
			entries := j.decodeAll(fetched)
			f.index.Apply(entries)
			j.noteAwaited(entries)
		})
		f.offset = next
	}
	return nil
}

func (j *Journal) noteAwaited(applied []index.Entry) {
	awaited := j.awaited.Load()
	if awaited != nil && slices.ContainsFunc(applied, func(e index.Entry) bool { return e.Marker != nil && *e.Marker == *awaited }) {
		j.awaited.CompareAndSwap(awaited, nil)
	}
}

// minShare is the fewest records that are worth a goroutine.
const minShare = 256

// decodeAll uses all processors, since decoding is most of the time that a start takes.
func (j *Journal) decodeAll(fetched []recordbatch.Entry) []index.Entry {
	entries, share := make([]index.Entry, len(fetched)), max(len(fetched)/runtime.GOMAXPROCS(0)+1, minShare)
	var decoding sync.WaitGroup
	for first := 0; first < len(fetched); first += share {
		decoding.Go(func() {
			for i := first; i < min(first+share, len(fetched)); i++ {
				entries[i] = j.decode(&fetched[i])
			}
		})
	}
	decoding.Wait()
	return entries
}

func (j *Journal) decode(r *recordbatch.Entry) index.Entry {
	record, err := records.Decode(&kgo.Record{Key: r.Key, Value: r.Value, Headers: r.Headers})
	if r.LeftOut != "" { // a missing value would pass for a tombstone
		err = errors.New(r.LeftOut)
	}
	if err == nil {
		return index.Prepare(record)
	}
	j.metrics.skipped.Inc()
	j.skipped.Say("", func() {
		j.config.Logger.Warn("schema registry: skipped a record that is not understood", "topic", Topic, "offset", r.Offset,
			"key", fmt.Sprintf("%.200s", r.Key), "reason", fmt.Sprintf("%.300v", err))
	})
	return index.Skipped(record)
}
