package checker

import (
	"slices"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// overridden is what an operator asked for without the leader, and what may have been
// carried out: a seal, or to take remote storage for clean.
type overridden struct {
	record  *history.Record
	seal    int64
	cleaned bool
}

// within says whether it may have been carried out behind an index, and p have seen it.
func (o *overridden) within(after uint64, p *sighted) bool {
	if o.record.Outcome == history.Unknown {
		return o.record.Invoke < p.record.Return
	}
	return after < o.record.Index && o.record.Index <= p.record.AppliedIndex
}

func addOverride(of func(store.TopicID, int32) *switched, line int, r *history.Record) error {
	if r.Op != "override-switch" || r.Outcome == history.Refused {
		return nil
	}
	return decoded(r, func(q *ops.OverrideSwitchRequest, a *ops.OverrideSwitchResponse) {
		if r.Outcome == history.OK && a.Error != ops.None {
			return
		}
		s := of(q.TopicID, q.Partition)
		s.overrides = append(s.overrides, overridden{r, q.SealOffset, q.RemoteCleaned})
		if r.Outcome == history.OK && !q.RemoteCleaned {
			s.acts = append(s.acts, acted{line, r, stages[ops.StatePrefixWaitingForUpload], q.SealOffset, false})
		}
	})
}

// sealMoved says whether an operator may have moved the seal from where it was at an index
// to where p saw it: only ever down.
func (s *switched) sealMoved(after uint64, from int64, p *sighted) bool {
	to := p.ClassicToDisklessStartOffset
	return to < from &&
		slices.ContainsFunc(s.overrides, func(o overridden) bool { return !o.cleaned && o.seal == to && o.within(after, p) })
}

// checkLineage checks that after an election of a leader from outside the ISR, which may
// lack records that remote storage lists, no switch began before an operator had said that
// those are gone.
func (s *switched) checkLineage(v *Verdict) {
	for _, a := range s.acts {
		i := s.after(a.record.Index)
		if !a.unclean || i == 0 || i == len(s.seen) || !tookAnother(&s.seen[i-1], &s.seen[i]) {
			continue
		}
		for j := range s.seen[i:] {
			p := &s.seen[i+j]
			if stages[p.State] == 0 {
				continue
			}
			if !slices.ContainsFunc(s.overrides, func(o overridden) bool { return o.cleaned && o.within(a.record.Index, p) }) {
				v.fail(CheckLineage, []int{a.line, p.line}, "%s: nobody had said that remote storage was cleaned: %s", s.name, p)
			}
			break
		}
	}
}

// tookAnother says whether the only change between two sights of a classic partition was
// the election of a leader from outside the ISR.
func tookAnother(before, after *sighted) bool {
	return before.State == ops.StateClassic && after.PartitionEpoch == before.PartitionEpoch+1 && !slices.Contains(before.ISR, after.Leader)
}
