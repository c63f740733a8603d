package broker

import (
	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
)

// partitionBatch collects what a request asks of the control plane for each of its partitions, so that the cost
// is a call for each batch of them. Q is the question, and R the part of the response that takes its answer.
type partitionBatch[Q, R any] struct {
	questions []Q
	results   []*R
}

func (p *partitionBatch[Q, R]) add(question Q, result *R) {
	p.questions, p.results = append(p.questions, question), append(p.results, result)
}

// ask calls do with batches of at most size questions. After an error the remaining results go to fail.
func (p *partitionBatch[Q, R]) ask(size int, do func([]Q, []*R) error, fail func(*R, error)) {
	done, err := split.Each(p.questions, size, func(first int, batch []Q) error { return do(batch, p.results[first:]) })
	for _, result := range p.results[done:] {
		fail(result, err)
	}
}

// distinct keeps the first item with each key. What a request repeats is answered once: otherwise a small
// request could have a response of any size.
func distinct[T any, K comparable](items []T, key func(*T) K) []T {
	if len(items) < 2 {
		return items
	}
	seen, kept := map[K]struct{}{}, items[:0]
	for i := range items {
		k := key(&items[i])
		if _, again := seen[k]; !again {
			seen[k] = struct{}{}
			kept = append(kept, items[i])
		}
	}
	return kept
}

// repeated are the keys that several items have.
func repeated[T any, K comparable](items []T, key func(*T) K) map[K]bool {
	again := map[K]bool{}
	for i := range items {
		k := key(&items[i])
		_, again[k] = again[k]
	}
	return again
}

// itself is the key of a plain value.
func itself[T any](v *T) T { return *v }

// seenLogs are the partitions that a request has named so far.
type seenLogs map[ops.LogRef]struct{}

// first reports whether the partition is named for the first time.
func (s seenLogs) first(log ops.LogRef) bool {
	_, again := s[log]
	s[log] = struct{}{}
	return !again
}
