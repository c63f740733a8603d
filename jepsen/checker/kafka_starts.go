package checker

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/history"
)

// logStart is where a client was told that a partition begins.
type logStart struct {
	span
	start int64
}

// deletedBefore is a delete that may have been done from a moment on, below an offset.
type deletedBefore struct{ since, below int64 }

func (l *kafkaLog) addDelete(v *Verdict, line int, r *history.Record, q *history.DeleteBefore, a *history.LogStart) {
	if r.Outcome == history.Refused {
		return
	}
	below := q.Offset
	if r.Outcome == history.OK {
		l.starts = append(l.starts, logStart{span{line, r.Invoke, r.Return}, a.Offset})
		if a.Offset < below {
			v.fail(CheckStarts, []int{line}, "%s: records below %d were deleted, and it begins at %d", l.name, below, a.Offset)
		}
		below = max(below, a.Offset)
	} else if below < 0 { // all that there was
		below = math.MaxInt64
	}
	l.asked = append(l.asked, deletedBefore{r.Invoke, below})
}

// checkStarts checks that the log start is never below one that was told before, and that deletes
// or time explain what is gone at the end.
func (l *kafkaLog) checkStarts(v *Verdict) {
	var highest logStart
	least := map[int]logStart{} // of what is under way, by line
	inTime(l.starts, func(s *logStart) { least[s.line] = highest }, func(s *logStart) {
		if before := least[s.line]; s.start < before.start {
			v.fail(CheckStarts, []int{before.line, s.line}, "%s began at %d, and later at %d", l.name, before.start, s.start)
		}
		delete(least, s.line)
		if s.start > highest.start {
			highest = *s
		}
	})
	for i := range l.finals {
		f := &l.finals[i]
		if gone, missing := l.missing(0, f.from, f.at); missing {
			v.fail(CheckKept, []int{gone.line, f.line}, "%s: broker %s begins at %d, and nothing explains that %s at offset %d is gone",
				l.name, f.node, f.from, gone.id, gone.offset)
		}
	}
}

// missing is the first record between two offsets that no delete and no retention had removed
// by then.
func (l *kafkaLog) missing(from, to, by int64) (placed, bool) {
	all := l.inOrder()
	from = max(from, l.deletedBefore(by))
	i, _ := slices.BinarySearchFunc(all, from, func(p placed, o int64) int { return cmp.Compare(p.offset, o) })
	for ; i < len(all) && all[i].offset < to; i++ {
		if !l.topic.isDue(all[i].invoke, by) {
			return all[i], true
		}
	}
	return placed{}, false
}

// deletedBefore is the offset below which records may have been deleted by a moment.
func (l *kafkaLog) deletedBefore(by int64) (below int64) {
	for _, d := range l.asked {
		if d.since <= by {
			below = max(below, d.below)
		}
	}
	return below
}

// isDue says whether retention may have removed a record by a moment.
func (t *kafkaTopic) isDue(sent, by int64) bool {
	return slices.ContainsFunc(t.keeps, func(k keeping) bool {
		return k.since <= by && time.Duration(by-sent) >= k.keep-clocksDiffer
	})
}
