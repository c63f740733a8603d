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
}

// runSteps runs the steps that have no saved result. It returns the cells of all steps in order, and the sum of their durations.
// A failed step does not stop the later steps, unless the machine is the cause.
func (c checkpoint) runSteps(ctx context.Context, steps []step) (cells []page.Cell, took time.Duration, failed error) {
	results, err := c.load()
	if err != nil {
		return nil, 0, fmt.Errorf("%s: %w; delete the file to start again", c, err)
	}
	for i, s := range steps {
		if _, isFinished := results[s.name]; !isFinished {
			fmt.Fprintf(os.Stderr, "step %d of %d: %s\n", i+1, len(steps), s.name)
			began := time.Now()
			measured, err := s.measure(ctx)
			if ctx.Err() != nil {
				return nil, 0, errors.Join(failed, context.Cause(ctx))
			}
			if errors.Is(err, errDisturbed) {
				return nil, 0, errors.Join(failed, err)
			}
			if err != nil {
				failed = errors.Join(failed, err)
				continue
			}
			results[s.name] = stepResult{Cells: measured, Took: time.Since(began)}
			if err := c.save(results); err != nil {
				return nil, 0, err
			}
		}
		cells = append(cells, results[s.name].Cells...)
		took += results[s.name].Took
	}
	return cells, took, failed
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
