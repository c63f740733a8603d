package checker

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/jepsen/history"
)

// places are which record lies at which offset, as everybody who spoke of it says.
type places struct {
	at     map[int64]recordAt
	sorted []placed // once all are known
}

type recordAt struct {
	id   recordID
	line int // who said so first
}

type placed struct {
	offset int64
	recordAt
	invoke int64 // when the record was sent first
}

// put notes a record, and returns who named another one before.
func (p *places) put(offset int64, id recordID, line int) (other recordAt, same bool) {
	if was, known := p.at[offset]; known {
		return was, was.id == id
	}
	p.at[offset] = recordAt{id, line}
	return recordAt{}, true
}

func idOf(r history.KafkaRecord) recordID { return recordID{r.Writer, r.Number} }

// checkFinals compares what brokers hold at the end. Retention may move the log start from
// one read to the next.
func (l *kafkaLog) checkFinals(v *Verdict) {
	for i := range l.finals {
		f, first := &l.finals[i], &l.finals[0]
		for _, r := range f.records {
			l.places.put(r.Offset, idOf(r), f.line)
		}
		start := max(f.from, first.from)
		if !slices.Equal(l.sound(f.since(start)), l.sound(first.since(start))) {
			v.fail(CheckReplicas, []int{first.line, f.line}, "%s: broker %s gives other records than broker %s from offset %d on",
				l.name, f.node, first.node, start)
		}
	}
}

// isDamaged says whether a record may be unreadable. If it is served all the same, it must be the right one.
func (l *kafkaLog) isDamaged(offset int64) bool {
	return slices.ContainsFunc(l.damaged, func(d history.Damage) bool { return d.From <= offset && offset < d.To })
}

// sound leaves out damaged records, which one broker may have in its cache and another not.
func (l *kafkaLog) sound(records []history.KafkaRecord) []history.KafkaRecord {
	return slices.DeleteFunc(slices.Clone(records), func(r history.KafkaRecord) bool { return l.isDamaged(r.Offset) })
}

// since is the records from an offset on.
func (p *polled) since(offset int64) []history.KafkaRecord {
	i, _ := slices.BinarySearchFunc(p.records, offset, func(r history.KafkaRecord, o int64) int { return cmp.Compare(r.Offset, o) })
	return p.records[i:]
}

// checkAcknowledged looks for every acknowledged record at its offset, on every broker.
func (l *kafkaLog) checkAcknowledged(v *Verdict) {
	for _, a := range l.acks {
		if a.offset < 0 {
			l.checkSomewhere(v, a)
			continue
		}
		if other, same := l.places.put(a.offset, a.id, a.line); !same {
			v.fail(CheckKept, []int{a.line, other.line}, "%s: %s was acknowledged at offset %d, where %s is",
				l.name, a.id, a.offset, other.id)
			continue
		}
		for i := range l.finals {
			f := &l.finals[i]
			if rest := f.since(a.offset); a.offset >= f.from && (len(rest) == 0 || rest[0].Offset != a.offset) && !l.isDamaged(a.offset) {
				v.fail(CheckKept, []int{a.line, f.line}, "%s: %s was acknowledged at offset %d, and is not there on broker %s",
					l.name, a.id, a.offset, f.node)
				break
			}
		}
	}
}

// checkSomewhere looks for a record that was acknowledged without its offset, in logs of which nothing was deleted.
func (l *kafkaLog) checkSomewhere(v *Verdict, a acknowledged) {
	for i := range l.finals {
		f := &l.finals[i]
		if f.from == 0 && !slices.ContainsFunc(f.records, func(r history.KafkaRecord) bool { return idOf(r) == a.id }) {
			v.fail(CheckKept, []int{a.line, f.line}, "%s: %s was acknowledged, and is not on broker %s", l.name, a.id, f.node)
			return
		}
	}
}

// checkPolled checks that consumers were given what lies there.
func (l *kafkaLog) checkPolled(v *Verdict) {
	for _, p := range l.polls {
		for _, r := range p.records {
			if other, same := l.places.put(r.Offset, idOf(r), p.line); !same {
				v.fail(CheckPolled, []int{other.line, p.line}, "%s: a consumer was given %s at offset %d, where %s is",
					l.name, idOf(r), r.Offset, other.id)
			}
		}
	}
}

// checkPlaces checks all that was ever seen in the log: it was sent and not refused, as often
// as it may be there, and in the order of an idempotent writer.
func (l *kafkaLog) checkPlaces(v *Verdict) {
	last := map[string]placed{} // of each writer
	for _, p := range l.inOrder() {
		s := l.sent[p.id]
		switch {
		case s == nil:
			v.fail(CheckSent, []int{p.line}, "%s: offset %d holds %s, which nobody sent", l.name, p.offset, p.id)
			continue
		case s.most == 0:
			v.fail(CheckSent, []int{s.line, p.line}, "%s: offset %d holds %s, which was refused", l.name, p.offset, p.id)
			continue
		}
		if s.found++; s.found > s.most {
			v.fail(CheckOnce, []int{s.line, p.line}, "%s: %s is there %d times, the last at offset %d, and may be %d times",
				l.name, p.id, s.found, p.offset, s.most)
			continue
		}
		if before := last[p.id.writer]; s.idempotent && before.id.number > p.id.number {
			v.fail(CheckOrder, []int{before.line, p.line}, "%s: %s at offset %d comes after record %d",
				l.name, p.id, p.offset, before.id.number)
		}
		last[p.id.writer] = p
	}
}

// checkGaps checks that each consumer was given every record once, and in order.
func (l *kafkaLog) checkGaps(v *Verdict) {
	for _, p := range l.polls {
		next := p.from
		for _, r := range p.records {
			if r.Offset < next {
				v.fail(CheckGaps, []int{p.line}, "%s: a consumer was given offset %d again, and had read all below %d",
					l.name, r.Offset, next)
			}
			if r.Offset > next {
				if skipped, missing := l.missing(next, r.Offset, p.at); missing {
					v.fail(CheckGaps, []int{skipped.line, p.line}, "%s: a consumer was given offset %d when %d was next, without %s at %d",
						l.name, r.Offset, next, skipped.id, skipped.offset)
				}
			}
			next = r.Offset + 1
		}
	}
}

// inOrder is all places by offset. Nothing is put after it.
func (l *kafkaLog) inOrder() []placed {
	if l.places.sorted == nil {
		for offset, p := range l.places.at {
			one := placed{offset: offset, recordAt: p}
			if s := l.sent[p.id]; s != nil {
				one.invoke = s.invoke
			}
			l.places.sorted = append(l.places.sorted, one)
		}
		slices.SortFunc(l.places.sorted, func(x, y placed) int { return cmp.Compare(x.offset, y.offset) })
	}
	return l.places.sorted
}
