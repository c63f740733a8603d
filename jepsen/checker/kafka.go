package checker

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/history"
)

// kafka is what clients of the Kafka port did and saw, by partition.
type kafka struct {
	v      *Verdict
	topics map[string]*kafkaTopic
	logs   map[string]*kafkaLog // by topic/number
	nodes  map[string]bool      // brokers that were read at the end
}

// kafkaTopic is what was asked of a whole topic, and may have been done.
type kafkaTopic struct {
	deleted bool
	keeps   []keeping
}

// keeping is a time for which records are kept, from a moment on.
type keeping struct {
	since int64
	keep  time.Duration
}

// kafkaLog is one partition.
type kafkaLog struct {
	name    string
	topic   *kafkaTopic
	sent    map[recordID]*sentRecord
	acks    []acknowledged
	polls   []polled
	finals  []polled
	starts  []logStart // that clients were told
	asked   []deletedBefore
	damaged []history.Damage
	places  places
	groups  map[string]*groupLog
	from    map[int]position // of each consumer
}

// recordID is how clients tell records apart.
type recordID struct {
	writer string
	number int64
}

func (id recordID) String() string { return fmt.Sprintf("record %d of %s", id.number, id.writer) }

// sentRecord is what a writer knows of a record that it sent.
type sentRecord struct {
	line       int
	invoke     int64 // of the first time
	idempotent bool
	most       int // times that it may be in the log
	found      int // times that it is
}

// acknowledged is a record with the offset that its writer was told.
type acknowledged struct {
	line   int
	id     recordID
	offset int64
}

// polled is an answer with records.
type polled struct {
	line    int
	node    string
	at      int64 // when it came
	from    int64
	records []history.KafkaRecord
}

// position is where a consumer goes on.
type position struct {
	next  int64
	began bool // it has read the group's offset, and nothing since
}

// CheckKafka judges what clients of the Kafka port did and saw, by a history that ends with reads of
// all that every broker holds. Its error is a history that cannot be read. It is for tests of those
// clients alone: the verdict of a run includes it.
func CheckKafka(records []*history.Record) (*Verdict, error) {
	v := &Verdict{}
	return v, checkKafka(v, records)
}

// checkKafka checks the operations of the group. Time and memory grow with the history alone.
func checkKafka(v *Verdict, records []*history.Record) error {
	k := &kafka{v: v, topics: map[string]*kafkaTopic{}, logs: map[string]*kafkaLog{}, nodes: map[string]bool{}}
	if err := eachOf(records, history.GroupKafka, k.add); err != nil {
		return err
	}
	for _, l := range byName(k.logs) {
		k.checkReadEverywhere(l)
		for _, check := range []func(*Verdict){
			l.checkFinals, l.checkAcknowledged, l.checkPolled, l.checkPlaces, l.checkGaps, l.checkStarts,
		} {
			check(v)
		}
		for _, group := range slices.Sorted(maps.Keys(l.groups)) {
			l.groups[group].check(v, fmt.Sprintf("%s, group %s", l.name, group))
		}
	}
	return nil
}

// violations are the operations that clients record only when a check has failed.
var violations = map[string]string{
	history.KafkaStalled: CheckDelivered, history.KafkaGarbled: CheckPolled,
	history.KafkaUnmerged: CheckMerging, history.KafkaHurt: CheckIsolated,
}

func (k *kafka) add(line int, r *history.Record) error {
	switch r.Op {
	case history.KafkaCreateTopic, history.KafkaAlterTopic, history.KafkaDeleteTopic:
		return k.addTopic(r)
	case history.Failed:
		return decoded(r, func(q *history.Client, _ *struct{}) { k.v.fail(CheckClients, []int{line}, "%s: %s", q.Name, r.Message) })
	}
	if len(r.Logs) != 1 {
		return fmt.Errorf("%s names %d partitions, and concerns one", r.Op, len(r.Logs))
	}
	l := k.log(r.Logs[0])
	if check, violated := violations[r.Op]; violated {
		k.v.fail(check, []int{line}, "%s: %s", l.name, r.Message)
		return nil
	}
	switch r.Op {
	case history.KafkaProduce:
		return decoded(r, func(q *history.Produce, a *history.Produced) { l.addProduce(line, r, q, a) })
	case history.KafkaBroken:
		return decoded(r, func(q *history.Producer, _ *struct{}) {
			k.v.fail(CheckAnswers, []int{line}, "%s: a broker misses records that %s sent before others", r.Logs[0], q.Writer)
		})
	case history.KafkaDamage:
		return decoded(r, func(q *history.Damage, _ *struct{}) { l.damaged = append(l.damaged, *q) })
	case history.KafkaMistake:
		return decoded(r, func(q *history.Mistake, _ *struct{}) {
			if q.Invalid && r.Outcome == history.OK {
				k.v.fail(CheckValidated, []int{line}, "broker %s acknowledged a batch with %s", r.Node, q.What)
			}
		})
	case history.KafkaPoll:
		return decoded(r, func(q *history.Poll, a *history.Polled) { l.addPoll(k.v, line, r, q, a) })
	case history.KafkaReadAll:
		return decoded(r, func(_ *struct{}, a *history.Polled) {
			if r.Outcome == history.OK {
				k.nodes[r.Node] = true
				l.finals = append(l.finals, polled{line, r.Node, r.Return, a.LogStart, a.Records})
				l.starts = append(l.starts, logStart{span{line, r.Invoke, r.Return}, a.LogStart})
			}
		})
	case history.KafkaDelete:
		return decoded(r, func(q *history.DeleteBefore, a *history.LogStart) { l.addDelete(k.v, line, r, q, a) })
	case history.KafkaStart:
		return decoded(r, func(_ *struct{}, a *history.LogStart) {
			if r.Outcome == history.OK {
				l.starts = append(l.starts, logStart{span{line, r.Invoke, r.Return}, a.Offset})
			}
		})
	}
	return l.addGroup(line, r)
}

// addTopic takes in what may remove records.
func (k *kafka) addTopic(r *history.Record) error {
	return decoded(r, func(q *history.Topic, _ *struct{}) {
		t := k.topic(q.Name)
		switch {
		case r.Outcome == history.Refused:
		case r.Op == history.KafkaDeleteTopic:
			t.deleted = true
		case q.RetentionMs > 0:
			t.keeps = append(t.keeps, keeping{r.Invoke, time.Duration(q.RetentionMs) * time.Millisecond})
		}
	})
}

func (k *kafka) topic(name string) *kafkaTopic {
	if k.topics[name] == nil {
		k.topics[name] = &kafkaTopic{}
	}
	return k.topics[name]
}

func (k *kafka) log(name string) *kafkaLog {
	if k.logs[name] == nil {
		k.logs[name] = &kafkaLog{
			name: name, topic: k.topic(history.TopicOf(name)), sent: map[recordID]*sentRecord{}, places: places{at: map[int64]recordAt{}},
			groups: map[string]*groupLog{}, from: map[int]position{},
		}
	}
	return k.logs[name]
}

func (l *kafkaLog) addProduce(line int, r *history.Record, q *history.Produce, a *history.Produced) {
	id := recordID{q.Writer, q.Number}
	s := l.sent[id]
	if s == nil {
		s = &sentRecord{line: line, invoke: r.Invoke, idempotent: q.Idempotent}
		l.sent[id] = s
	}
	s.invoke = min(s.invoke, r.Invoke)
	switch {
	case r.Outcome == history.Refused:
	case q.Idempotent:
		s.most = 1
	default:
		s.most += max(1, q.Requests)
	}
	if r.Outcome == history.OK {
		l.acks = append(l.acks, acknowledged{line, id, a.Offset})
	}
}

// addPoll checks that a consumer goes on where it was, or begins where its group was.
func (l *kafkaLog) addPoll(v *Verdict, line int, r *history.Record, q *history.Poll, a *history.Polled) {
	if r.Outcome != history.OK {
		return
	}
	from := q.From
	if p, known := l.from[r.Client]; known {
		if p.began && p.next < 0 { // the group had no offset: it begins at the log start
			from, p.next = 0, from
		}
		if p.next != q.From {
			v.fail(CheckGaps, []int{line}, "%s: a consumer asked for offset %d on, and was at %d", l.name, q.From, p.next)
		}
	} else if q.Group != "" {
		v.fail(CheckGaps, []int{line}, "%s: a member of group %s begins, and did not ask where the group was", l.name, q.Group)
	}
	end := from
	if n := len(a.Records); n > 0 {
		end = a.Records[n-1].Offset + 1
	}
	l.from[r.Client] = position{next: max(end, q.From)}
	l.polls = append(l.polls, polled{line, r.Node, r.Return, from, a.Records})
}

// checkReadEverywhere says so when a partition cannot be judged.
func (k *kafka) checkReadEverywhere(l *kafkaLog) {
	if l.topic.deleted || len(l.acks) == 0 {
		return
	}
	if len(k.nodes) == 0 {
		k.v.unknown("%s was read from no broker at the end", l.name)
	}
	for _, node := range slices.Sorted(maps.Keys(k.nodes)) {
		if !slices.ContainsFunc(l.finals, func(f polled) bool { return f.node == node }) {
			k.v.unknown("%s was not read from broker %s at the end", l.name, node)
		}
	}
}
