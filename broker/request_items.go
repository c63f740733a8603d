package broker

import (
	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
)

// partitionBatch collects the per-partition items of a request, so that the control plane is called once for many of them. Q
// is an item for the control plane, and R the part of the response that receives its result.
type partitionBatch[Q, R any] struct {
	items   []Q
	results []*R
}

func (p *partitionBatch[Q, R]) add(item Q, result *R) {
	p.items = append(p.items, item)
	p.results = append(p.results, result)
}

// run calls do with batches of at most size items. After an error the remaining results go to fail.
func (p *partitionBatch[Q, R]) run(size int, do func([]Q, []*R) error, fail func(*R, error)) {
	done, err := split.Each(p.items, size, func(first int, batch []Q) error { return do(batch, p.results[first:]) })
	for _, result := range p.results[done:] {
		fail(result, err)
	}
}

// distinct keeps the first item with each key. A repeated item gets one result, because otherwise a small request could have a
// response of any size.
func distinct[T any, K comparable](items []T, key func(*T) K) []T {
	if len(items) < 2 {
		return items
	}
	seen := map[K]struct{}{}
	kept := items[:0]
	for i := range items {
		k := key(&items[i])
		if _, again := seen[k]; !again {
			seen[k] = struct{}{}
			kept = append(kept, items[i])
		}
	}
	return kept
}

// repeated reports for each key whether several items have it.
func repeated[T any, K comparable](items []T, key func(*T) K) map[K]bool {
	again := map[K]bool{}
	for i := range items {
		k := key(&items[i])
		_, again[k] = again[k]
	}
	return again
}

// identity is the key function for values that are their own keys.
func identity[T any](v *T) T { return *v }

// seenLogs are the partitions that a request has named so far.
type seenLogs map[ops.LogRef]struct{}

// first reports whether the partition is named for the first time.
func (s seenLogs) first(log ops.LogRef) bool {
	_, again := s[log]
	s[log] = struct{}{}
	return !again
}

// text returns a nullable string of a request, or "" if it is null.
func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
