package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/cpnode/cpnode/bench/internal/page"
)

// checkpoint is the path of a file with the results of the finished steps.
type checkpoint string

type stepResult struct {
	Cells []page.Cell
	Took  time.Duration
	Ended time.Time
}

func (r *stepResult) add(other stepResult) {
	r.Cells = append(r.Cells, other.Cells...)
	r.Took += other.Took
	if other.Ended.After(r.Ended) {
		r.Ended = other.Ended
	}
}

// runSteps runs the steps that have no saved result. It returns the combined result of all steps.
// A failed step does not stop the later steps, unless the machine or the checkout is the cause.
func (c checkpoint) runSteps(ctx context.Context, steps []step) (all stepResult, failed error) {
	results, err := c.load()
	if err != nil {
		return all, fmt.Errorf("%s: %w; delete the file to start again", c, err)
	}
	for i, s := range steps {
		if _, isFinished := results[s.name]; !isFinished {
			fmt.Fprintf(os.Stderr, "step %d of %d: %s\n", i+1, len(steps), s.name)
			began := time.Now()
			measured, err := s.measure(ctx)
			if ctx.Err() != nil {
				return all, errors.Join(failed, context.Cause(ctx))
			}
			if errors.Is(err, errDisturbed) || errors.Is(err, errSourceChanged) {
				return all, errors.Join(failed, err)
			}
			if err != nil {
				failed = errors.Join(failed, err)
				continue
			}
			results[s.name] = stepResult{Cells: measured, Took: time.Since(began), Ended: time.Now()}
			if err := c.save(results); err != nil {
				return all, err
			}
		}
		all.add(results[s.name])
	}
	return all, failed
}

// load returns the saved results by the names of their steps.
func (c checkpoint) load() (map[string]stepResult, error) {
	results := map[string]stepResult{}
	content, err := os.ReadFile(string(c))
	if errors.Is(err, fs.ErrNotExist) {
		return results, nil
	}
	if err != nil {
		return nil, err
	}
	return results, json.Unmarshal(content, &results)
}

func (c checkpoint) save(results map[string]stepResult) error {
	content, err := json.Marshal(results)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(string(c)), 0o755); err != nil {
		return err
	}
	temporary := string(c) + ".new"
	if err := os.WriteFile(temporary, content, 0o644); err != nil {
		return err
	}
	return os.Rename(temporary, string(c))
}
