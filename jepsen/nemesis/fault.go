package nemesis

import (
	"context"
	"encoding/json"
	"errors"
	"os"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Fault is one thing that was done to the cluster, and how long it took until all
// nodes were ready again. Times are on the history's clock, in nanoseconds.
type Fault struct {
	Kind  string   `json:"kind"`
	Nodes []string `json:"nodes"`
	// Whole: a majority was whole all the time, so that callers are to be served.
	Whole bool     `json:"whole,omitempty"`
	Away  []string `json:"away,omitempty"` // nodes that could not say that they live, of a Whole fault
	Begin int64    `json:"begin_ns"`
	End   int64    `json:"end_ns"`   // killed nodes were started, paused ones went on, cuts were healed
	Ready int64    `json:"ready_ns"` // all nodes said that they are ready
	Note  string   `json:"note,omitempty"`
}

// Take runs the scenario of the fault, and notes when it began and ended, and when all nodes were ready again.
func (f *Fault) Take(ctx context.Context, c *localcluster.Cluster, now func() int64, do func()) error {
	f.Begin = now()
	err := must.Try(do)
	f.End = now()
	if err == nil {
		err = c.AwaitReady(ctx)
	}
	f.Ready = now()
	return err
}

// Append adds a fault to a file, one JSON line each.
func Append(path string, f Fault) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(file).Encode(f), file.Close())
}

// Read reads such a file.
func Read(path string) ([]Fault, error) { return history.ReadLines[Fault](path) }
