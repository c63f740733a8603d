package verify

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func at(seconds int64) time.Time { return time.Unix(seconds, 0) }

// IDs of the writes of sound, which are also their offsets in the log "new".
const (
	replaced = iota
	last
	deleted
	tombstone
	aborted
	unacknowledged // of a transaction that has committed
	witness        // of that, in the log "old"
)

// sound has one read of each log, at 100 s. The first is of the marked one.
func sound() *History {
	h := &History{
		Logs:         map[string]Rules{"new": {Marked: true, DeleteRetention: 10 * time.Second}, "old": {}},
		Transactions: map[string]Transaction{"unknown": {CommitSent: at(7)}},
		Writes: []Write{
			{Key: "a"}, {Key: "a"}, {Key: "b"}, {Key: "b", Tombstone: true}, {Key: "a", Transaction: "aborted"},
			{Key: "c", Transaction: "unknown"}, {Key: "w", Transaction: "unknown"},
		},
	}
	for i := range h.Writes {
		w := &h.Writes[i]
		w.Log, w.Offset, w.Digest, w.Sent = "new", int64(i), uint32(i), at(int64(i))
	}
	h.Writes[witness].Log, h.Writes[unacknowledged].Offset = "old", Unknown
	h.Reads = []Read{
		{Log: "new", Committed: true, Next: 6, Begin: at(100), End: at(100), Records: records(last, unacknowledged), Phase: Converged},
		{Log: "old", Committed: true, Next: 7, Begin: at(100), End: at(100), Records: records(witness), Phase: Final},
	}
	return h
}

func records(ids ...int) (all []Record) {
	for _, id := range ids {
		all = append(all, Record{id, int64(id), uint32(id)})
	}
	return all
}

// underLoad lets the first read end at a time, with these records.
func underLoad(h *History, seconds int64, ids ...int) {
	r := &h.Reads[0]
	r.Begin, r.End, r.Records, r.Phase = at(seconds), at(seconds), records(ids...), UnderLoad
}

func TestCheck(t *testing.T) {
	lagged := Rules{Marked: true, MinLag: 20 * time.Second}
	aged := Rules{Marked: true, Retention: 50 * time.Second}
	for name, c := range map[string]struct {
		change func(*History)
		want   string
	}{
		"sound":          {func(*History) {}, ""},
		"not yet passed": {func(h *History) { underLoad(h, 8, replaced, last, deleted, tombstone, unacknowledged) }, ""},
		"from a gap":     {func(h *History) { h.Reads[0].From, h.Reads[0].Records = deleted, records(unacknowledged) }, ""},

		"replaced by an aborted record": {func(h *History) { h.Reads[0].Records = records(unacknowledged) }, LostValue},
		"replaced by an open record": {func(h *History) {
			h.Writes[unacknowledged].Key = "a"
			underLoad(h, 6, tombstone, unacknowledged)
		}, LostValue},
		"replaced by a record that nobody saw": {func(h *History) {
			h.Writes = append(h.Writes, Write{Log: "new", Key: "a", Offset: Unknown, Sent: at(9)})
			h.Reads[0].Records = records(unacknowledged)
		}, ""},

		"retention": {func(h *History) {
			h.Logs["new"], h.Reads[0].LogStart, h.Reads[0].Records = aged, 5, records(unacknowledged)
		}, ""},
		"early retention": {func(h *History) { h.Logs["new"], h.Reads[0].LogStart = aged, 2; underLoad(h, 40, unacknowledged) }, LostValue},

		"value without its tombstone": {func(h *History) { h.Reads[0].Records = records(last, deleted, unacknowledged) }, KeyBack},
		"the same for a slow reader":  {func(h *History) { underLoad(h, 100, last, deleted, unacknowledged) }, ""},
		"tombstone within its time":   {func(h *History) { underLoad(h, 12, last, unacknowledged) }, EarlyTombstone},
		"the same with a skewed clock": {func(h *History) {
			underLoad(h, 12, last, unacknowledged)
			h.Skews = []Skew{{at(4), at(5), time.Second}}
		}, ""},
		"replaced by a young record": {
			func(h *History) { h.Logs["new"] = lagged; underLoad(h, 22, last, tombstone, unacknowledged) }, EarlyRecord,
		},
		"replaced by an old record": {func(h *History) { h.Logs["new"] = lagged; underLoad(h, 23, last, tombstone, unacknowledged) }, ""},

		"changed":      {func(h *History) { h.Reads[0].Records[0].Digest++ }, Changed},
		"moved":        {func(h *History) { h.Reads[0].Records[0].Offset++ }, Moved},
		"out of order": {func(h *History) { h.Reads[0].Records = records(unacknowledged, last) }, Moved},
		"doubled":      {func(h *History) { underLoad(h, 100, last, last, unacknowledged) }, Doubled},
		"aborted":      {func(h *History) { underLoad(h, 100, last, aborted, unacknowledged) }, AbortedValue},
		"no witness":   {func(h *History) { underLoad(h, 100, last, unacknowledged); h.Reads[1].Records = nil }, AbortedValue},
		"unmarked":     {func(h *History) { h.Logs["new"] = Rules{} }, OldCompacted},
		"stuck":        {func(h *History) { h.Reads[0].Stuck = "no progress" }, StuckReader},

		"two records of a key": {func(h *History) { h.Reads[0].Records = records(replaced, last, unacknowledged) }, NotCompacted},
		"expired tombstone":    {func(h *History) { h.Reads[0].Records = records(last, tombstone, unacknowledged) }, NotCompacted},

		"missing object":          {func(h *History) { h.Missing = []string{"key"} }, MissingObject},
		"orphan of a killed node": {func(h *History) { h.Orphans = []Orphan{{Ended: true, Later: 1}, {Warned: true}} }, ""},
		"orphan of a live node":   {func(h *History) { h.Orphans = []Orphan{{}} }, LeakedObject},
		"orphan of long before":   {func(h *History) { h.Orphans = []Orphan{{Ended: true, Later: 2}} }, LeakedObject},
	} {
		t.Run(name, func(t *testing.T) {
			h := sound()
			c.change(h)
			found := Check(h)
			if c.want == "" {
				require.Empty(t, found.Lines())
			} else {
				require.Equal(t, []string{c.want}, slices.Collect(maps.Keys(found)), found.Lines())
			}
		})
	}
}
