package checker

import (
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// parsed is a history by partition.
type parsed struct {
	logs    map[string]*log
	inOrder []*log   // by name
	shared  bool     // there were clients without a group
	nodes   []string // that were read at the end, in order
	files   [][]*commit
	fenced  []fenced
	excused []ops.Code // see Config
}

// log is what concerns one partition, in the order of lines.
type log struct {
	name    string
	commits []*commit
	byID    map[string]*commit
	byKey   map[string]*commit
	deletes []*deletion
	reads   []*read

	evidence []evidence          // in the order of time
	fillings map[*commit]filling // of commits that nobody was told of
}

// commit is one batch that a client wants in a log once, in all the attempts to get
// it there. A file holds at most one batch of a log.
type commit struct {
	log           *log
	id            string
	keys          []string // of the objects that it was sent in
	records, size int64
	isOffsetGap   bool
	attempts      []attempt
	sightings     []sighting
}

// attempt is a record that holds the batch, with its answer when that was ok.
type attempt struct {
	line     int
	record   *history.Record
	key      string
	answer   *ops.CommittedBatch
	replayed bool
}

// sighting is a read that found the batch.
type sighting struct {
	line   int
	record *history.Record
	batch  ops.FoundBatch
}

// deletion is a delete-records of one partition; answer is nil unless ok.
type deletion struct {
	line   int
	record *history.Record
	offset int64
	answer *ops.DeletedRecords
}

// read is an ok read of one partition; -1 is what its answer does not say.
type read struct {
	line       int
	record     *history.Record
	err        ops.Code
	start, end int64 // log start and high watermark
	bytes      int64 // size of the log
	find       *found
}

// found is what a find-batches asked and got.
type found struct {
	from, limit int64 // limit 0 is none
	batches     []ops.FoundBatch
}

// parse sorts a history by partition. Its error is a history that cannot be read;
// answers that must not be are violations.
func parse(records []*history.Record, excused []ops.Code, v *Verdict) (*parsed, error) {
	p := &parsed{excused: excused, logs: map[string]*log{}}
	if err := eachOf(records, "", func(line int, r *history.Record) error { return p.add(line, r, v) }); err != nil {
		return nil, err
	}
	p.inOrder = byName(p.logs)
	for _, l := range p.inOrder {
		l.link(v)
		l.evidence = l.collectEvidence()
		l.fillings = l.fill()
	}
	slices.Sort(p.nodes)
	p.nodes = slices.Compact(p.nodes)
	return p, nil
}

// eachOf calls add with the operations of a group, until one cannot be read.
func eachOf(records []*history.Record, group string, add func(line int, r *history.Record) error) error {
	for i, r := range records {
		if r.Group != group {
			continue
		}
		if err := add(i+1, r); err != nil {
			return fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return nil
}

// byName is the values in the order of their keys.
func byName[V any](all map[string]V) (values []V) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		values = append(values, all[name])
	}
	return values
}

func (p *parsed) add(line int, r *history.Record, v *Verdict) error {
	p.shared = true
	if r.Op != "commit-file" || r.Error != ops.ObjectKeyFenced { // see checkFenced
		v.checkError(line, r, p.excused)
	}
	if r.Final && r.Outcome == history.OK {
		p.nodes = append(p.nodes, r.Node)
	}
	switch r.Op {
	case "commit-file":
		return p.addCommit(line, r, v)
	case "delete-records":
		return p.addDeletion(line, r, v)
	case "find-batches":
		return p.addFind(line, r, v)
	case "get-log-info":
		return p.addInfo(line, r, v)
	case "list-offsets":
		return p.addOffsets(line, r, v)
	case history.OffsetGap:
		return p.addOffsetGap(line, r)
	}
	return fmt.Errorf("operation %q is not known to the checker", r.Op)
}

// unexpected are errors of whole requests that no fault excuses.
var unexpected = map[ops.Code]bool{
	"": true, ops.Internal: true, ops.InvalidRequest: true, ops.NodeCorrupt: true, ops.StorageFull: true, ops.UnknownOperation: true,
	ops.ObjectKeyConflict: true, ops.ObjectKeyFenced: true, ops.UnsupportedFeatureLevel: true, ops.RequestTooLarge: true,
}

func (p *parsed) log(topic store.TopicID, partition int32) *log {
	name := history.Log(topic, partition)
	l := p.logs[name]
	if l == nil {
		l = &log{name: name, byID: map[string]*commit{}, byKey: map[string]*commit{}}
		p.logs[name] = l
	}
	return l
}

func (p *parsed) addCommit(line int, r *history.Record, v *Verdict) error {
	return decoded(r, func(q *ops.CommitFileRequest, answer *ops.CommitFileResponse) {
		var file []*commit
		for i := range q.Batches {
			b := &q.Batches[i]
			c := p.log(b.TopicID, b.Partition).commit(q.ObjectKey, b)
			a := attempt{line: line, record: r, key: q.ObjectKey, replayed: answer.Replayed}
			if r.Outcome == history.OK {
				if a.answer = &answer.Batches[i]; a.answer.Error != ops.None {
					v.fail(CheckAnswers, []int{line}, "the batch of %s in %s: %s",
						q.ObjectKey, history.Log(b.TopicID, b.Partition), a.answer.Error)
					a.answer = nil // nothing is known of where it is
				}
			}
			c.attempts = append(c.attempts, a)
			file = append(file, c)
		}
		p.files = append(p.files, file)
		if r.Error == ops.ObjectKeyFenced {
			p.fenced = append(p.fenced, fenced{r, q.ObjectKey, file})
		}
	})
}

// commit finds the commit that a batch is an attempt of: for an idempotent producer
// the same sequence, for others the same object.
func (l *log) commit(key string, b *ops.CommitBatch) *commit {
	id := key
	if b.ProducerID >= 0 {
		id = fmt.Sprintf("producer %d, epoch %d, sequence %d", b.ProducerID, b.ProducerEpoch, b.BaseSequence)
	}
	c := l.byID[id]
	if c == nil {
		c = &commit{log: l, id: id, records: b.LastOffset - b.BaseOffset + 1, size: b.ByteSize}
		l.byID[id], l.commits = c, append(l.commits, c)
	}
	if !slices.Contains(c.keys, key) {
		c.keys = append(c.keys, key)
	}
	l.byKey[key] = c
	return c
}

func (p *parsed) addDeletion(line int, r *history.Record, v *Verdict) error {
	return decoded(r, func(all *ops.DeleteRecordsRequest, answer *ops.DeleteRecordsResponse) {
		for i, q := range all.Requests {
			d := &deletion{line: line, record: r, offset: q.Offset}
			if r.Outcome == history.OK {
				d.answer = &answer.Responses[i]
				v.checkItem(line, r, d.answer.Error)
			}
			l := p.log(q.TopicID, q.Partition)
			l.deletes = append(l.deletes, d)
		}
	})
}

// checkItem refuses errors of items but that an offset is out of range.
func (v *Verdict) checkItem(line int, r *history.Record, code ops.Code) {
	if code != ops.None && code != ops.OffsetOutOfRange {
		v.fail(CheckAnswers, []int{line}, "%s of %v: %s", r.Op, r.Logs, code)
	}
}
