package checker

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/history"
)

// kafka adds what a client did at the one partition.
func (s *script) kafka(client int, op string, request, response any) *history.Record {
	r := s.group(history.GroupKafka, op, request, response)
	r.Client, r.Logs = client, []string{history.KafkaLog("orders", 0)}
	return r
}

// kafkaHistory is two writers, two members of a group one after the other, and what two brokers
// hold at the end.
func kafkaHistory() *script {
	s := &script{}
	produce := func(writer string, number, offset int64) *history.Record {
		return s.kafka(1, history.KafkaProduce,
			&history.Produce{Writer: writer, Number: number, Idempotent: writer == "w", Requests: 1}, &history.Produced{Offset: offset})
	}
	begin := func(client int, offset int64) int64 {
		return s.kafka(client, history.KafkaCommitted, &history.GroupRef{Group: "g"},
			&history.CommittedOffset{Group: "g", Offset: offset}).Invoke
	}
	poll := func(client int, from int64, records ...history.KafkaRecord) {
		s.kafka(client, history.KafkaPoll, &history.Poll{Group: "g", From: from}, &history.Polled{Records: records})
	}
	commit := func(client int, offset int64) *history.Record {
		return s.kafka(client, history.KafkaCommit, &history.CommittedOffset{Group: "g", Offset: offset}, &struct{}{})
	}
	own := func(client int, member string, since int64) {
		s.kafka(client, history.KafkaOwn, &history.Own{Group: "g", Member: member, SessionMs: 0}, &struct{}{}).Invoke = since
	}
	log := []history.KafkaRecord{{Offset: 0, Writer: "w"}, {Offset: 1, Writer: "w", Number: 1},
		{Offset: 2, Writer: "p"}, {Offset: 3, Writer: "p"}, {Offset: 4, Writer: "w", Number: 2}}

	s.kafka(0, history.KafkaCreateTopic, &history.Topic{Name: "orders"}, &struct{}{})               // 1
	produce("w", 0, 0)                                                                              // 2
	produce("w", 1, 1)                                                                              // 3
	outcome(produce("p", 0, 2), history.Unknown, "")                                                // 4
	produce("p", 0, 3)                                                                              // 5
	produce("w", 2, 4)                                                                              // 6
	outcome(produce("p", 1, 9), history.Refused, "INVALID_TIMESTAMP")                               // 7
	first := begin(2, -1)                                                                           // 8
	poll(2, 0, log[:2]...)                                                                          // 9
	commit(2, 2)                                                                                    // 10
	poll(2, 2, log[2:4]...)                                                                         // 11
	commit(2, 4)                                                                                    // 12
	own(2, "a", first)                                                                              // 13
	second := begin(3, 4)                                                                           // 14
	poll(3, 4, log[4:]...)                                                                          // 15
	outcome(commit(3, 5), history.Unknown, "")                                                      // 16
	own(3, "b", second)                                                                             // 17
	begin(4, 5)                                                                                     // 18
	s.kafka(0, history.KafkaDelete, &history.DeleteBefore{Offset: 2}, &history.LogStart{Offset: 2}) // 19
	s.kafka(0, history.KafkaStart, &struct{}{}, &history.LogStart{Offset: 2})                       // 20
	for _, node := range []string{"a", "b"} {                                                       // 21, 22
		s.kafka(5, history.KafkaReadAll, &struct{}{}, &history.Polled{LogStart: 2, Records: log[2:]}).Node = node
	}
	return s
}

func judgeKafka(t *testing.T, s *script) *Verdict {
	t.Helper()
	v, err := CheckKafka(s.records)
	require.NoError(t, err)
	return v
}

func TestRecordThatWasAcknowledgedWithoutAnOffset(t *testing.T) {
	for missing, log := range [][]history.KafkaRecord{{{Writer: "w"}}, {}} {
		s := &script{}
		s.kafka(0, history.KafkaCreateTopic, &history.Topic{Name: "orders"}, &struct{}{})
		s.kafka(1, history.KafkaProduce, &history.Produce{Writer: "w", Idempotent: true}, &history.Produced{Offset: -1})
		s.kafka(2, history.KafkaReadAll, &struct{}{}, &history.Polled{Records: log}).Node = "a"
		require.Len(t, judgeKafka(t, s).Violations, missing)
	}
}

func TestKafkaHistoryThatHolds(t *testing.T) {
	v := judgeKafka(t, kafkaHistory())
	require.Empty(t, v.Violations)
	require.Empty(t, v.Unknown)
}

// Each promise is violated once, and is named with the lines concerned.
func TestDoctoredKafkaHistory(t *testing.T) {
	polled := func(line int, do func(*history.Polled)) func(*script) {
		return func(s *script) { change(s.records[line-1], do) }
	}
	without := func(offset int64) func(*history.Polled) {
		return func(p *history.Polled) {
			p.Records = slices.DeleteFunc(p.Records, func(r history.KafkaRecord) bool { return r.Offset == offset })
		}
	}
	both := func(do func(*history.Polled)) func(*script) {
		return func(s *script) {
			change(s.records[20], do)
			change(s.records[21], do)
		}
	}
	for name, test := range map[string]struct {
		doctor func(*script)
		check  string
		lines  []int
	}{
		"acknowledged record is gone":               {both(without(4)), CheckKept, []int{6, 21}},
		"acknowledged record is gone on one broker": {polled(22, without(4)), CheckKept, []int{6, 22}},
		"brokers hold different records":            {polled(22, without(2)), CheckReplicas, []int{21, 22}},
		"another record lies there":                 {both(func(p *history.Polled) { p.Records[2].Number = 7 }), CheckKept, []int{6, 21}},
		"an offset given twice": {func(s *script) {
			change(s.records[2], func(a *history.Produced) { a.Offset = 0 })
		}, CheckKept, []int{2, 3}},
		"log begins later than anybody asked": {
			both(func(p *history.Polled) { *p = history.Polled{LogStart: 3, Records: p.Records[1:]} }), CheckKept, []int{11, 21},
		},
		"refused record is there": {both(func(p *history.Polled) {
			p.Records = append(p.Records, history.KafkaRecord{Offset: 5, Writer: "p", Number: 1})
		}), CheckSent, []int{7, 21}},
		"record that nobody sent": {both(func(p *history.Polled) {
			p.Records = append(p.Records, history.KafkaRecord{Offset: 5, Writer: "x"})
		}), CheckSent, []int{21}},
		"record of an idempotent writer is there twice": {both(func(p *history.Polled) {
			p.Records = append(p.Records, history.KafkaRecord{Offset: 5, Writer: "w", Number: 2})
		}), CheckOnce, []int{6, 21}},
		"record is there more often than it was sent": {both(func(p *history.Polled) {
			p.Records = append(p.Records, history.KafkaRecord{Offset: 5, Writer: "p"})
		}), CheckOnce, []int{4, 21}},
		"records have changed places": {func(s *script) {
			change(s.records[1], func(a *history.Produced) { a.Offset = 1 })
			change(s.records[2], func(a *history.Produced) { a.Offset = 0 })
			change(s.records[8], func(p *history.Polled) { p.Records[0].Number, p.Records[1].Number = 1, 0 })
		}, CheckOrder, []int{2, 3}},
		"broker misses what was sent before": {func(s *script) {
			s.kafka(1, history.KafkaBroken, &history.Producer{Writer: "w"}, &struct{}{})
		}, CheckAnswers, []int{23}},
		"client has a fatal error": {func(s *script) {
			outcome(s.kafka(1, history.Failed, &history.Client{Name: "w"}, &struct{}{}), history.Unknown, "")
		}, CheckClients, []int{23}},
		"consumer is given another record": {polled(9, func(p *history.Polled) { p.Records[1].Number = 2 }), CheckPolled, []int{3, 9}},
		"consumer skips a record":          {polled(11, without(2)), CheckGaps, []int{11, 21}},
		"consumer is given a record twice": {polled(11, func(p *history.Polled) {
			p.Records = slices.Insert(p.Records, 0, history.KafkaRecord{Offset: 1, Writer: "w", Number: 1})
		}), CheckGaps, []int{11}},
		"consumer skips from one poll to the next": {func(s *script) {
			s.records[10].Request = encode(&history.Poll{Group: "g", From: 3})
		}, CheckGaps, []int{11}},
		"member begins elsewhere than its group was": {func(s *script) {
			s.records[14].Request = encode(&history.Poll{Group: "g", From: 5})
		}, CheckGaps, []int{15}},
		"partition has two owners": {func(s *script) { s.records[12].Return = s.records[16].Return }, CheckOwners, []int{13, 17}},
		"group goes back": {func(s *script) {
			change(s.records[13], func(a *history.CommittedOffset) { a.Offset = 2 })
		}, CheckResumed, []int{12, 14}},
		"group goes back after a commit of unknown outcome": {func(s *script) {
			change(s.records[17], func(a *history.CommittedOffset) { a.Offset = 2 })
		}, CheckResumed, []int{12, 18}},
		"group has forgotten its offset": {func(s *script) {
			change(s.records[13], func(a *history.CommittedOffset) { a.Offset = -1 })
		}, CheckResumed, []int{12, 14}},
		"group goes on where nobody committed": {func(s *script) {
			change(s.records[13], func(a *history.CommittedOffset) { a.Offset = 3 })
		}, CheckResumed, []int{14}},
		"log start goes back": {func(s *script) {
			change(s.records[19], func(a *history.LogStart) { a.Offset = 1 })
		}, CheckStarts, []int{19, 20}},
		"log start is below what was deleted": {func(s *script) {
			change(s.records[18], func(a *history.LogStart) { a.Offset = 1 })
		}, CheckStarts, []int{19}},
	} {
		t.Run(name, func(t *testing.T) {
			s := kafkaHistory()
			test.doctor(s)
			v := judgeKafka(t, s)
			require.True(t, slices.ContainsFunc(v.Violations, func(f Violation) bool {
				return f.Check == test.check && slices.Equal(f.Lines, test.lines)
			}),
				"want %s %v, got %v", test.check, test.lines, v.Violations)
		})
	}
}

// What nobody looked at is not said to hold.
func TestKafkaLogThatWasNotReadAtTheEnd(t *testing.T) {
	s := kafkaHistory()
	s.records = s.records[:20]
	require.Contains(t, judgeKafka(t, s).Unknown[0], "orders/0 was read from no broker at the end")

	s = kafkaHistory()
	s.records[21].Logs = []string{history.KafkaLog("other", 0)}
	require.Contains(t, judgeKafka(t, s).Unknown[0], "orders/0 was not read from broker b at the end")

	s.kafka(0, history.KafkaDeleteTopic, &history.Topic{Name: "orders"}, &struct{}{})
	require.Empty(t, judgeKafka(t, s).Unknown, "a deleted topic holds nothing")
}

// Records may go when their time is over, by the history's clock.
func TestKafkaRetention(t *testing.T) {
	for age, holds := range map[time.Duration]bool{7 * time.Second: false, 9 * time.Second: true} {
		s := kafkaHistory()
		s.kafka(0, history.KafkaAlterTopic, &history.Topic{Name: "orders", RetentionMs: 15_000}, &struct{}{}).Invoke = 0
		for _, r := range s.records[20:22] {
			change(r, func(p *history.Polled) { *p = history.Polled{LogStart: 5, Records: []history.KafkaRecord{}} })
			r.Return = s.records[5].Invoke + int64(age)
		}
		require.Equal(t, holds, len(judgeKafka(t, s).Violations) == 0, "after %s", age)
	}
}
