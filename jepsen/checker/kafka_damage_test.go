package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/history"
)

func checksOf(v *Verdict) (checks []string) {
	for _, violation := range v.Violations {
		checks = append(checks, violation.Check)
	}
	return checks
}

// Damage excuses only that its own records cannot be read.
func TestDamagedRecords(t *testing.T) {
	record := func(offset, number int64) history.KafkaRecord {
		return history.KafkaRecord{Offset: offset, Writer: "w", Number: number}
	}
	first, damaged, last := record(0, 0), record(1, 1), record(2, 2)
	for name, test := range map[string]struct {
		a, b, polled []history.KafkaRecord
		check        string
	}{
		"unreadable":        {a: []history.KafkaRecord{first, last}, b: []history.KafkaRecord{first, last}},
		"in one cache":      {a: []history.KafkaRecord{first, damaged, last}, b: []history.KafkaRecord{first, last}},
		"its neighbour too": {a: []history.KafkaRecord{first}, b: []history.KafkaRecord{first}, check: CheckKept},
		"with another content": {
			a: []history.KafkaRecord{first, record(1, 3), last}, b: []history.KafkaRecord{first, last}, check: CheckKept,
		},
		"skipped in silence": {
			a: []history.KafkaRecord{first, last}, b: []history.KafkaRecord{first, last},
			polled: []history.KafkaRecord{first, last}, check: CheckGaps,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := &script{}
			for i := range int64(3) {
				s.kafka(1, history.KafkaProduce, &history.Produce{Writer: "w", Number: i, Idempotent: true}, &history.Produced{Offset: i})
			}
			s.kafka(1, history.KafkaDamage, &history.Damage{From: 1, To: 2}, &struct{}{})
			s.kafka(2, history.KafkaPoll, &history.Poll{}, &history.Polled{Records: test.polled})
			s.kafka(3, history.KafkaReadAll, &struct{}{}, &history.Polled{Records: test.a}).Node = "a"
			s.kafka(4, history.KafkaReadAll, &struct{}{}, &history.Polled{Records: test.b}).Node = "b"
			found := checksOf(judgeKafka(t, s))
			if test.check == "" {
				require.Empty(t, found)
			} else {
				require.Contains(t, found, test.check)
			}
		})
	}
}

func TestOnlyAnAcceptedInvalidBatchIsAViolation(t *testing.T) {
	s := &script{}
	s.kafka(1, history.KafkaMistake, &history.Mistake{}, &struct{}{})
	outcome(s.kafka(1, history.KafkaMistake, &history.Mistake{Invalid: true}, &struct{}{}), history.Refused, "")
	outcome(s.kafka(1, history.KafkaMistake, &history.Mistake{Invalid: true}, &struct{}{}), history.Unknown, "")
	require.Empty(t, judgeKafka(t, s).Violations)
	s.kafka(1, history.KafkaMistake, &history.Mistake{Invalid: true}, &struct{}{})
	require.Equal(t, []string{CheckValidated}, checksOf(judgeKafka(t, s)))
}
