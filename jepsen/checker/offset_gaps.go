package checker

import (
	"fmt"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
)

// addOffsetGap adds the gap of a recovery as an acknowledged commit that find-batches does not return.
func (p *parsed) addOffsetGap(line int, r *history.Record) error {
	return decoded(r, func(_ *struct{}, gap *history.Gap) {
		l := p.log(gap.TopicID, gap.Partition)
		answer := &ops.CommittedBatch{AssignedBaseOffset: gap.From, LogStartOffset: -1}
		l.commits = append(l.commits, &commit{
			log: l, id: fmt.Sprint("the offset gap at ", gap.From), records: gap.To - gap.From, size: gap.ByteSize, isOffsetGap: true,
			attempts: []attempt{{line: line, record: r, answer: answer}},
		})
	})
}

// skipOffsetGaps returns the first offset from offset on that is in no gap.
func (l *log) skipOffsetGaps(offset int64) int64 {
	for _, c := range l.commits { // in the order of their lines, so each gap precedes the later gaps
		if !c.isOffsetGap {
			continue
		}
		if from := c.attempts[0].answer.AssignedBaseOffset; from <= offset && offset < from+c.records {
			offset = from + c.records
		}
	}
	return offset
}
