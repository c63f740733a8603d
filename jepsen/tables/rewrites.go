package tables

import (
	"context"
	"crypto/rand"
	"fmt"
	random "math/rand/v2"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
	"github.com/cpnode/cpnode/test/framework/tablerows"
)

// values makes JSON records with a text and a number. The number's field is n1, n2 and so on. It is whole in the newest of those and
// has a fraction in the one before, so each new field widens a column.
type values struct {
	newest   atomic.Int64
	isUpsert bool
}

// key returns a unique key, except for an upsert table. There each partition has some keys that change often, and many that do not.
func (v *values) key(prefix string, partition int32) []byte {
	const keys = 300
	if !v.isUpsert || prefix == abortedPrefix {
		return []byte(prefix + rand.Text())
	}
	return fmt.Appendf(nil, "%d-%d", partition, random.N(1+random.N(keys)))
}

func (v *values) next(textBytes int) []byte {
	var text strings.Builder
	for text.Len() < textBytes {
		text.WriteString(rand.Text())
	}
	field := v.newest.Load()
	number := float64(random.N(1000))
	if random.N(2) == 0 {
		field--
		number += 0.5
	}
	return fmt.Appendf(nil, `{"text":%q,"n%d":%v}`, text.String(), field+1, number)
}

// numberColumn leaves out the column that a rewrite is still filling.
var numberColumn = regexp.MustCompile(`^(n\d+)(_\d+)?$`)

// valueOf returns the record that a row was made from, or "" for a tombstone.
func valueOf(r tablerows.Row) string {
	if r["text"] == nil {
		return ""
	}
	var value strings.Builder
	fmt.Fprintf(&value, `{"text":%q`, r["text"])
	for column, number := range r {
		if name := numberColumn.FindStringSubmatch(column); name != nil && number != nil {
			fmt.Fprintf(&value, `,%q:%v`, name[1], number)
		}
	}
	return value.String() + "}"
}

// askForRewrite makes a column widen, and then requests a rewrite.
func (s *scenario) askForRewrite(ctx context.Context) {
	s.values.newest.Add(1)
	s.check(ctx)
	id := s.describe(ctx).TableID
	must.Retry(ctx, "the request for a rewrite", func() {
		must.Do(must.Get(s.Control.AlterTable(ctx, &ops.AlterTableRequest{TableID: id, Rewrite: true})).Err())
	})
}

// awaitRewrite ends when all requests that the cluster knows are served. A restored one may not know the last.
func (s *scenario) awaitRewrite(ctx context.Context) {
	must.RetryWithin(ctx, longPatience, "the end of the rewrite", func() {
		t := s.describe(ctx)
		must.Hold(t.Rewritten >= t.Rewrites, "%d of %d are served. %s", t.Rewritten, t.Rewrites, t.Problem)
	})
	s.counts[rewrites]++
	s.check(ctx)
}

// duringRewrite returns a fault that meets a rewrite.
func duringRewrite(fault func(*scenario, context.Context)) func(*scenario, context.Context) {
	return func(s *scenario, ctx context.Context) {
		s.askForRewrite(ctx)
		fault(s, ctx)
		s.awaitRewrite(ctx)
	}
}
