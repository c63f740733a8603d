package checker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/history"
)

// span is an operation's time.
type span struct {
	line       int
	begin, end int64
}

func (s *span) times() (begin, end int64) { return s.begin, s.end }

// unending is the end of an operation whose effect may still come.
const unending = math.MaxInt64

// groupLog is what members of one group did at one partition.
type groupLog struct {
	owners  []owner
	offsets []groupOffset
}

// owner is a member while it had the partition.
type owner struct {
	span
	member  string
	session time.Duration
}

// groupOffset is a commit, or a read of what was committed.
type groupOffset struct {
	span
	offset int64
	read   bool
}

func (l *kafkaLog) group(name string) *groupLog {
	if l.groups[name] == nil {
		l.groups[name] = &groupLog{}
	}
	return l.groups[name]
}

// addGroup takes in the operations of members.
func (l *kafkaLog) addGroup(line int, r *history.Record) error {
	s := span{line, r.Invoke, r.Return}
	if r.Outcome == history.Unknown {
		s.end = unending
	}
	switch r.Op {
	case history.KafkaOwn:
		return decoded(r, func(q *history.Own, _ *struct{}) {
			g := l.group(q.Group)
			g.owners = append(g.owners, owner{s, q.Member, time.Duration(q.SessionMs) * time.Millisecond})
		})
	case history.KafkaCommit:
		return decoded(r, func(q *history.CommittedOffset, _ *struct{}) {
			g := l.group(q.Group)
			if r.Outcome != history.Refused {
				g.offsets = append(g.offsets, groupOffset{s, q.Offset, false})
			}
		})
	case history.KafkaCommitted:
		return decoded(r, func(q *history.GroupRef, a *history.CommittedOffset) {
			g := l.group(q.Group)
			if r.Outcome == history.OK {
				g.offsets = append(g.offsets, groupOffset{s, a.Offset, true})
				l.from[r.Client] = position{next: a.Offset, began: true}
			}
		})
	}
	return fmt.Errorf("operation %q is not known to the checker", r.Op)
}

func (g *groupLog) check(v *Verdict, name string) {
	g.checkOwners(v, name)
	g.checkOffsets(v, name)
}

// checkOwners checks that an owner lets go of a partition before its session has been over for
// the time that the next one has it. Of those before, the one counts that stays longest.
func (g *groupLog) checkOwners(v *Verdict, name string) {
	slices.SortFunc(g.owners, func(x, y owner) int { return cmp.Compare(x.begin, y.begin) })
	var longest owner
	for i, o := range g.owners {
		if both := time.Duration(min(longest.end, o.end) - o.begin); i > 0 && both > longest.session {
			v.fail(CheckOwners, []int{longest.line, o.line},
				"%s: %s and %s both had the partition for %s, and the session of the first is %s",
				name, longest.member, o.member, round(both), longest.session)
		}
		if i == 0 || o.end-int64(o.session) > longest.end-int64(longest.session) {
			longest = o
		}
	}
}

// checkOffsets checks each offset that was read: its commit did not end before another one began
// that was acknowledged before the read.
func (g *groupLog) checkOffsets(v *Verdict, name string) {
	ends := map[int64]int64{}      // of commits that have begun, the last end by offset
	var last groupOffset           // the acknowledged commit that began last
	least := map[int]groupOffset{} // of reads under way, by line
	begin := func(o *groupOffset) {
		if o.read {
			least[o.line] = last
		} else {
			ends[o.offset] = max(ends[o.offset], o.end)
		}
	}
	inTime(g.offsets, begin, func(o *groupOffset) {
		if !o.read {
			if o.begin >= last.begin {
				last = *o
			}
			return
		}
		newest := least[o.line]
		delete(least, o.line)
		end, committed := ends[o.offset]
		switch {
		case newest.line == 0 && o.offset < 0:
		case !committed && o.offset >= 0:
			v.fail(CheckResumed, []int{o.line}, "%s: the offset is %d, which nobody committed", name, o.offset)
		case !committed || end < newest.begin:
			v.fail(CheckResumed, []int{newest.line, o.line}, "%s: the offset is %d, after %d had been committed",
				name, o.offset, newest.offset)
		}
	})
}

// inTime calls begin and end for each operation, in the order of their times.
func inTime[T any, P interface {
	*T
	times() (begin, end int64)
}](all []T, begin, end func(*T)) {
	type moment struct {
		at   int64
		ends bool
		of   int
	}
	moments := make([]moment, 0, 2*len(all))
	for i := range all {
		from, to := P(&all[i]).times()
		moments = append(moments, moment{from, false, i})
		if to != unending {
			moments = append(moments, moment{to, true, i})
		}
	}
	slices.SortStableFunc(moments, func(x, y moment) int { return cmp.Compare(x.at, y.at) })
	for _, m := range moments {
		if m.ends {
			end(&all[m.of])
		} else {
			begin(&all[m.of])
		}
	}
}
