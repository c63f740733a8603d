package mix

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/tablerows"
)

// scene is a ledger with three acknowledged records at the offsets 0 to 2, of which the first two have the same key.
type scene struct {
	*ledger
	log      partition
	sent     []sent
	missed   store.TableMissed // the report of the table
	findings []string
}

func (s *scene) Fail(format string, args ...any) {
	s.findings = append(s.findings, fmt.Sprintf(format, args...))
}
func (*scene) Reach(Situation) {}

func newScene(settings Topic) *scene {
	s := &scene{log: partition{&topic{Topic: settings}, 0}}
	s.ledger = newLedger(s)
	for offset, key := range []string{"a", "a", "b"} {
		s.store(key, int64(offset))
	}
	return s
}

func (s *scene) store(key string, offset int64) sent {
	time.Sleep(time.Second)
	w := &write{log: s.log, producer: "producer", key: key, document: &document{person: "ada", note: key, tags: []any{"tag"}}}
	r := &kgo.Record{Key: []byte(key), Value: s.log.encode(w.document), Timestamp: time.Now(), Offset: offset}
	s.send(w, r)
	s.acknowledge(w, offset, nil)
	s.sent = append(s.sent, sent{w, r})
	return sent{w, r}
}

// read has a consumer get these records.
func (s *scene) read(ids ...int) {
	var fetched kgo.FetchPartition
	for _, id := range ids {
		fetched.Records = append(fetched.Records, s.sent[id].record)
	}
	read := verify.Read{Log: s.log.String(), Committed: true, Begin: time.Now()}
	s.take(&read, s.log, &fetched)
	s.addRead(s.log, read)
}

// query has an engine get the rows of these records.
func (s *scene) query(erasures []*erasure, ids ...int) {
	v := version{DescribeTableResponse: &ops.DescribeTableResponse{Partitions: []ops.TablePartition{{Offset: 3}}}}
	v.metadata = &tablerows.Metadata{Schemas: []tablerows.Type{{}}}
	v.Erasures = int64(len(erasures))
	v.Erased = v.Erasures
	v.Missed = s.missed
	v.Totals.Rows = int64(len(ids))
	for _, id := range ids {
		w := s.sent[id]
		row := s.log.columns(w.document)
		if w.document.isRespelled {
			row["Price_2"] = w.document.price()
			v.metadata.Schemas[0].Fields = []tablerows.Field{{Name: "Price_2"}}
		} else if s.log.Respelled {
			row["price"] = w.document.price()
		}
		if s.log.Respelled {
			row["placed"] = w.document.time.UnixMilli()
		}
		row["_timestamp"] = w.record.Timestamp.UnixMicro()
		row["_kafka"] = tablerows.Row{
			"partition": int32(0), "offset": w.offset, "key": w.key, "tombstone": false, "headers": []any{tablerows.Row{"value": id}},
		}
		v.rows = append(v.rows, row)
	}
	s.compareTable(&table{topic: s.log.topic, erasures: erasures}, v)
}

func (s *scene) lookUp(id int, result int) {
	time.Sleep(time.Second)
	found := lookup{asked: s.sent[id].timestamp, offset: s.sent[result].offset, timestamp: s.sent[result].timestamp, began: time.Now()}
	s.logs[s.log].lookups = append(s.logs[s.log].lookups, found)
}

func TestLedgerTellsRightFromWrong(t *testing.T) {
	compacted := Topic{Compacted: true}
	upserts := Topic{TableMode: topicconfig.ModeUpsert}
	eraseB := []*erasure{{key: "b", stable: map[int32]int64{0: 3}, number: 1}}
	oneSpelling := store.TableMissed{Rows: 1, Fields: []store.TableMissedField{{Name: "Price", Cause: "spelling"}}}
	for name, test := range map[string]struct {
		topic   Topic
		play    func(*scene)
		finding string // empty for a history that is right
	}{
		"a whole read":       {play: func(s *scene) { s.read(0, 1, 2) }},
		"a gap":              {play: func(s *scene) { s.read(0, 2) }, finding: verify.OldCompacted},
		"a compacted record": {topic: compacted, play: func(s *scene) { s.read(1, 2) }},
		"a lost last value":  {topic: compacted, play: func(s *scene) { s.read(0, 2) }, finding: verify.LostValue},
		"a last value that is lost behind one that was never stored": {topic: compacted, finding: verify.LostValue, play: func(s *scene) {
			s.send(&write{log: s.log, key: "a", document: &document{}}, &kgo.Record{})
			s.read(2)
			s.reads[0].Phase = verify.Final
		}},
		"a second offset": {play: func(s *scene) { s.acknowledge(s.sent[0].write, 3, nil) }, finding: "doubled"},
		"a shared offset": {play: func(s *scene) { s.store("c", 2) }, finding: "two records have one offset"},
		"an overtaken record": {finding: "out of order", play: func(s *scene) {
			s.store("c", 4)
			s.store("d", 3)
		}},
		"another timestamp": {finding: "a timestamp is wrong", play: func(s *scene) {
			s.sent[0].record.Timestamp = time.Now()
			s.read(0)
		}},
		"an open transaction": {finding: "open or aborted", play: func(s *scene) {
			s.sent[0].transaction = &transaction{name: "open"}
			s.read(0)
		}},
		"an expired record": {topic: Topic{Retention: 1500 * time.Millisecond}, play: func(s *scene) { s.noteStart(s.log, 1) }},
		"an early expiry": {
			topic: Topic{Retention: 1500 * time.Millisecond}, play: func(s *scene) { s.noteStart(s.log, 2) }, finding: "deleted early",
		},
		"a given-up record": {play: func(s *scene) {
			s.giveUp([]api.RecordRange{{FirstOffset: 1, LastOffset: 1}})
			s.read(0, 2)
			s.query(nil, 0, 2)
		}},
		"a gap beside a given-up record": {finding: verify.OldCompacted, play: func(s *scene) {
			s.giveUp([]api.RecordRange{{FirstOffset: 1, LastOffset: 1}})
			s.read(2)
		}},
		"a row that is lost with its record": {finding: "has no row", play: func(s *scene) {
			s.logs[s.log].inTableBeforeLoss = 2
			s.giveUp([]api.RecordRange{{FirstOffset: 1, LastOffset: 1}})
			s.query(nil, 0, 2)
		}},
		"a false report of missed rows": {finding: "without a cause", play: func(s *scene) {
			s.missed = oneSpelling
			s.query(nil, 0, 1, 2)
		}},
		"a second column": {topic: Topic{Respelled: true}, finding: "a split is committed", play: func(s *scene) {
			s.sent[1].document.isRespelled = true
			s.query(nil, 0, 1, 2)
		}},
		"an ignored declaration": {topic: Topic{Respelled: true, Declared: DeclaredAtCreation}, finding: "in placed", play: func(s *scene) {
			s.query(nil, 0, 1, 2)
		}},
		"a look-up":           {play: func(s *scene) { s.lookUp(1, 1) }},
		"a late look-up":      {play: func(s *scene) { s.lookUp(1, 2) }, finding: "hides a record"},
		"a whole table":       {play: func(s *scene) { s.query(nil, 0, 1, 2) }},
		"a missing row":       {play: func(s *scene) { s.query(nil, 0, 2) }, finding: "has no row"},
		"a doubled row":       {play: func(s *scene) { s.query(nil, 0, 1, 1, 2) }, finding: "has two rows"},
		"the newest rows":     {topic: upserts, play: func(s *scene) { s.query(nil, 1, 2) }},
		"a replaced row":      {topic: upserts, play: func(s *scene) { s.query(nil, 0, 1, 2) }, finding: "replaced or deleted row is back"},
		"an erased row":       {play: func(s *scene) { s.query(eraseB, 0, 1) }},
		"a row that survives": {play: func(s *scene) { s.query(eraseB, 0, 1, 2) }, finding: "an erased row is back"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(test.topic)
				test.play(s)
				s.check()
				if test.finding == "" {
					require.Empty(t, s.findings)
				}
				require.Contains(t, strings.Join(s.findings, "\n"), test.finding)
			})
		})
	}
}
