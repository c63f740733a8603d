package survey

import (
	"github.com/jonboulle/clockwork"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// walk makes one survey.
type walk struct {
	read     ops.Reader
	clock    clockwork.Clock
	schedule Schedule
	lags     func(*store.ReadTx, string, *store.Group, store.LogKey, *int, int64, func(PartitionLag)) (*store.LogKey, error)
	rows     int // of a transaction
	before   *Survey

	found                                *Survey
	left                                 int // rows that this transaction may still take
	purge, clean, prune, switching, open Backlog
}

func (w *walk) run() error {
	w.found = &Survey{all: Overview{SurveyedAt: w.now()}, groups: map[string]int{}, switching: map[string]int64{}}
	for _, part := range []func() error{w.writes, w.topics, w.groups, w.files, w.transactions} {
		if err := part(); err != nil {
			return err
		}
	}
	w.found.all.Waiting = []Backlog{w.purge.as("purge"), w.clean.as("clean"), w.prune.as("prune"), w.switching.as("switch")}
	if w.open.Count > 0 {
		w.found.all.Waiting = append(w.found.all.Waiting, w.open.as("transaction"))
	}
	w.found.compare(w.before.marks)
	w.found.all.forecast()
	w.found.all.TookMs = w.now() - w.found.all.SurveyedAt
	return nil
}

func (w *walk) now() int64 { return w.clock.Now().UnixMilli() }

// inSteps calls step in one transaction after the other, until it leaves some of its rows unused.
// A long transaction would keep bbolt from using freed pages again, and from growing its file.
func (w *walk) inSteps(step func(*store.ReadTx) error) error {
	for {
		w.left = w.rows
		if err := w.read(step); err != nil || w.left > 0 {
			return err
		}
	}
}

// spend counts a row, and says whether the transaction may take another.
func (w *walk) spend() bool {
	w.left--
	return w.left > 0
}
