// Package expression compiles and matches the regular expressions of clients. As in Kafka, they have RE2's syntax and match
// whole names.
//
// A short expression can compile to a hundred megabytes, and a valid one can take a tenth of a second for each name. So their
// size is bounded, and the expensive ones are serialized: together they use one core to compile, and one to match.
package expression

import (
	"context"
	"fmt"
	"regexp"
	"regexp/syntax"
	"sync/atomic"
	"time"
)

const (
	maxBytes                          = 400 << 10
	maxInstructions, instructionBytes = 50_000, 48
	maxWideRanges                     = 32

	// An expression of up to smallSize bytes and instructions is compiled and matched without the semaphores.
	smallSize = 250
	// A larger one skips the matching semaphore as long as its last match took less than slowMatch.
	slowMatch = time.Millisecond
)

// wideRanges can have a hundred thousand characters, whose case the parser folds one by one.
var wideRanges = regexp.MustCompile(`-(?:[^[:ascii:]]|\\x\{)|\\[pP]`)

// semaphore is a FIFO lock whose wait ends with a context.
type semaphore chan struct{}

// These are shared by the whole process, as its cores are.
var compiling, matching = make(semaphore, 1), make(semaphore, 1)

func (t semaphore) acquire(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t semaphore) release() { <-t }

// Expression may be used from any goroutine.
type Expression struct {
	matcher      *regexp.Regexp
	instructions int
	slow         atomic.Bool
}

// Compile returns the error of ctx, or one that tells a client what is wrong with its expression.
func Compile(ctx context.Context, text string) (*Expression, error) {
	switch {
	case len(text) > maxBytes:
		return nil, fmt.Errorf("it is longer than %d bytes", maxBytes)
	case len(wideRanges.FindAllStringIndex(text, maxWideRanges+1)) > maxWideRanges:
		return nil, fmt.Errorf("it has more than %d ranges or classes beyond ASCII", maxWideRanges)
	}
	if !isSmall(text) {
		if err := compiling.acquire(ctx); err != nil {
			return nil, err
		}
		defer compiling.release()
	}
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	e := &Expression{instructions: instructions(parsed)}
	if e.instructions > maxInstructions {
		return nil, fmt.Errorf("it compiles to more than %d instructions; use fewer counted repetitions", maxInstructions)
	}
	e.slow.Store(e.instructions > smallSize)
	if e.matcher, err = compileAnchored(text); err != nil { // a \Q that is never closed has quoted the anchor
		e.matcher, err = compileAnchored(text + `\E`)
	}
	return e, err
}

func compileAnchored(text string) (*regexp.Regexp, error) {
	return regexp.Compile(`^(?:` + text + `)$`)
}

func isSmall(text string) bool {
	if len(text) > smallSize || wideRanges.MatchString(text) {
		return false
	}
	parsed, err := syntax.Parse(text, syntax.Perl)
	return err != nil || instructions(parsed) <= smallSize
}

func instructions(r *syntax.Regexp) int {
	n := 1 + len(r.Rune)
	for _, sub := range r.Sub {
		n += instructions(sub)
	}
	return n * max(1, r.Min, r.Max)
}

// Bytes is about what the expression takes in memory.
func (e *Expression) Bytes() int { return e.instructions * instructionBytes }

// Matches reports whether the expression matches the whole name. It may wait, so hold no lock. The error is that of ctx.
func (e *Expression) Matches(ctx context.Context, name string) (bool, error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	if e.slow.Load() {
		if err := matching.acquire(ctx); err != nil {
			return false, err
		}
		defer matching.release()
	}
	began := time.Now()
	matches := e.matcher.MatchString(name)
	e.slow.Store(e.instructions > smallSize && time.Since(began) > slowMatch)
	return matches, nil
}
