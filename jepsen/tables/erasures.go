package tables

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/must"
	"github.com/cpnode/cpnode/test/framework/tablerows"
)

// A marker is the text of records that are then erased.
const markerPrefix = "erase-"

// markers has the number of the erasure of each marker. A table that has served that erasure must lack its rows, and any other may.
type markers map[string]int64

// markerOf returns the marker in a record's value, or "".
func markerOf(value string) string {
	if text := strings.Split(value, `"`); len(text) > 3 && strings.HasPrefix(text[3], markerPrefix) {
		return text[3]
	}
	return ""
}

// forgetAfter takes a restored table, which does not know the later erasures.
func (m markers) forgetAfter(t *ops.DescribeTableResponse) {
	for marker, number := range m {
		if number > t.Erasures {
			delete(m, marker)
		}
	}
}

func (s *scenario) writeMarker(ctx context.Context, marker string, partition int32) {
	ctx, cancel := context.WithTimeout(ctx, localcluster.Patience)
	defer cancel()
	record := &kgo.Record{Partition: partition, Key: []byte(rand.Text()), Value: fmt.Appendf(nil, `{"text":%q}`, marker)}
	must.Do(s.clients.producer.ProduceSync(ctx, record).FirstErr())
}

// plantMarker returns a new marker, once the table has a row with it.
func (s *scenario) plantMarker(ctx context.Context) string {
	marker := markerPrefix + rand.Text()
	s.writeMarker(ctx, marker, 0)
	s.check(ctx)
	return marker
}

// askForErasure writes the marker again just before the request.
func (s *scenario) askForErasure(ctx context.Context, marker string) {
	s.writeMarker(ctx, marker, quietPartition) // where no open transaction holds it back
	before := s.describe(ctx)
	request := &ops.EraseTableRowsRequest{TableID: before.TableID, Columns: []string{"text"}}
	request.Digests = tables.Digests(before.TableID, []string{marker})
	must.Retry(ctx, "the request for an erasure", func() { must.Do(must.Get(s.Control.EraseTableRows(ctx, request)).Err()) })
	s.markers[marker] = s.describe(ctx).Erasures
}

func (s *scenario) awaitErasure(ctx context.Context) {
	must.RetryWithin(ctx, longPatience, "the end of the erasure", func() {
		t := s.describe(ctx)
		must.Hold(t.Erased == t.Erasures, "%d of %d are served. %s", t.Erased, t.Erasures, t.Problem)
	})
	s.counts[erasures]++
}

// awaitPurge then reads every file of the folder.
func (s *scenario) awaitPurge(ctx context.Context) {
	must.RetryWithin(ctx, longPatience, "the deletion of the files with erased rows", func() {
		t := s.describe(ctx)
		must.Hold(t.Purged == t.Erasures, "those of %d of %d erasures are gone", t.Purged, t.Erasures)
	})
	for path := range s.files.list(ctx) {
		content, err := s.files.folder.Read(ctx, path)
		if errors.Is(err, objectstore.ErrNotFound) {
			continue
		}
		must.Do(err)
		text := must.Get(tablerows.Decompressed(path, content))
		for marker := range s.markers {
			if strings.Contains(text, marker[:statisticsBytes]) {
				s.violations.Add(ErasedInFile, "%s has %s", path, marker)
			}
		}
		s.counts[searchedFiles]++
	}
	must.Hold(len(s.violations) == 0, "the run ends at its first violation")
}

// statisticsBytes is so short a part of a marker that the bounds of a column keep it.
const statisticsBytes = 16

// duringErasure returns a fault that meets an erasure.
func duringErasure(fault func(*scenario, context.Context)) func(*scenario, context.Context) {
	return func(s *scenario, ctx context.Context) {
		s.askForErasure(ctx, s.plantMarker(ctx))
		fault(s, ctx)
		s.awaitErasure(ctx)
		s.check(ctx)
		s.awaitPurge(ctx)
	}
}

// eraseFromBacklog delays the table's rounds, so that only the erasure can make it take the marker's last record in time.
func (s *scenario) eraseFromBacklog(ctx context.Context) {
	marker := s.plantMarker(ctx)
	s.clients.setMaxLag(ctx, time.Hour)
	s.askForErasure(ctx, marker)
	s.awaitErasure(ctx)
	s.clients.setMaxLag(ctx, time.Second)
	s.check(ctx)
	s.awaitPurge(ctx)
}
