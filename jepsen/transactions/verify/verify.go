package verify

import (
	"fmt"
	"maps"
	"slices"
	"sort"
)

// The kinds of violation.
const (
	AbortedRead    = "aborted read"
	OpenRead       = "read of an open transaction"
	LostWrite      = "lost write"
	Torn           = "torn transaction"
	Duplicate      = "duplicate"
	OffsetsAlone   = "offsets without their records"
	RecordsAlone   = "records without their offsets"
	FencedCommit   = "commit of a fenced producer"
	BehindMarker   = "batch behind its marker"
	Stalled        = "last stable offset stalls"
	BrokersDiffer  = "brokers serve different logs"
	UnexpectedRead = "read of a record that is not in the log"
)

// Violations holds the descriptions of what is wrong, by kind.
type Violations map[string][]string

// Lines has one line for each kind, with its count and first instance.
func (v Violations) Lines() (lines []string) {
	for _, kind := range slices.Sorted(maps.Keys(v)) {
		lines = append(lines, fmt.Sprintf("%s (%d): %s", kind, len(v[kind]), v[kind][0]))
	}
	return lines
}

// decided is a data record with the marker that ended it, if any.
type decided struct {
	Record
	outcome Marker
}

type checker struct {
	*History
	found   Violations
	commits map[string]Commit    // by transaction
	logs    map[string][]decided // by name
	copies  map[string][]Source  // committed by a marker, by transaction
}

// Check returns all violations of a history. Transactions may interleave in any way.
func Check(h *History) Violations {
	c := &checker{
		History: h, found: Violations{}, commits: map[string]Commit{}, logs: map[string][]decided{}, copies: map[string][]Source{},
	}
	for _, commit := range h.Commits {
		c.commits[commit.Txn] = commit
	}
	c.checkLogs()
	for _, commit := range h.Commits {
		c.checkCommit(commit)
	}
	c.checkOffsets()
	for _, read := range h.Reads {
		c.checkRead(read)
	}
	for _, w := range h.Waits {
		if w.Stable < w.Want {
			c.report(Stalled, "%s: it stays at %d, below %d", w.Log, w.Stable, w.Want)
		}
	}
	return c.found
}

func (c *checker) report(kind, format string, args ...any) {
	c.found[kind] = append(c.found[kind], fmt.Sprintf(format, args...))
}

func (c *checker) checkLogs() {
	first := map[string]Log{}
	for _, log := range c.Logs {
		if other, ok := first[log.Name]; ok {
			if !slices.Equal(log.Records, other.Records) {
				c.report(BrokersDiffer, "%s on %s and %s", log.Name, other.Broker, log.Broker)
			}
			continue
		}
		first[log.Name] = log
		c.checkMarkers(log)
		c.logs[log.Name] = decide(log.Records)
		for _, r := range c.logs[log.Name] {
			switch _, asked := c.commits[r.Txn]; {
			case r.outcome == "":
				c.report(Stalled, "%s: no marker follows offset %d of %s", log.Name, r.Offset, r.Txn)
			case r.outcome == Committed && !asked:
				c.report(AbortedRead, "%s: offset %d is committed, but %s never asked for that", log.Name, r.Offset, r.Txn)
			case r.outcome == Committed:
				c.copies[r.Txn] = append(c.copies[r.Txn], r.Source)
			}
		}
	}
}

// decide gives each data record the outcome of its producer's next marker.
func decide(log []Record) (data []decided) {
	next := map[int64]Marker{}
	for _, r := range slices.Backward(log) {
		if r.Marker != "" {
			next[r.ProducerID] = r.Marker
		} else {
			data = append(data, decided{r, next[r.ProducerID]})
		}
	}
	slices.Reverse(data)
	return data
}

// checkMarkers finds late batches by their epoch, by a marker within their transaction, or by their place in the next one.
func (c *checker) checkMarkers(log Log) {
	epochs, open, ended := map[int64]int16{}, map[int64]string{}, map[string]bool{}
	for _, r := range log.Records {
		switch current := open[r.ProducerID]; {
		case r.Marker != "":
			ended[current] = true
			delete(open, r.ProducerID)
		case r.Epoch < epochs[r.ProducerID]:
			c.report(BehindMarker, "%s: offset %d of %s has epoch %d after %d", log.Name, r.Offset, r.Txn, r.Epoch, epochs[r.ProducerID])
		case ended[r.Txn]:
			c.report(BehindMarker, "%s: offset %d follows the marker of %s", log.Name, r.Offset, r.Txn)
		case current != "" && current != r.Txn:
			c.report(BehindMarker, "%s: offset %d of %s shares a marker with %s", log.Name, r.Offset, r.Txn, current)
		default:
			open[r.ProducerID] = r.Txn
		}
		epochs[r.ProducerID] = max(epochs[r.ProducerID], r.Epoch)
	}
}

func (c *checker) checkCommit(commit Commit) {
	copies := c.copies[commit.Txn]
	distinct := map[Source]bool{}
	for _, source := range copies {
		distinct[source] = true
	}
	ackedAt, acked := c.Acks[commit.Txn]
	undone := slices.ContainsFunc(c.Losses, func(loss Span) bool { return ackedAt >= loss.Begin && commit.At <= loss.End })
	switch {
	case len(distinct) < len(copies):
		c.report(Duplicate, "%s has %d copies of %d records", commit.Txn, len(copies), len(distinct))
	case len(copies) > 0 && len(copies) != commit.Records:
		c.report(Torn, "%d of the %d records of %s are committed", len(copies), commit.Records, commit.Txn)
	case len(copies) == 0 && commit.Records > 0 && acked && !undone:
		c.report(LostWrite, "the commit of %s was acknowledged, and none of its records is committed", commit.Txn)
	}
	fenced := slices.ContainsFunc(c.Fences, func(f Fence) bool {
		return (f.ID == "" || f.ID == commit.ID) && commit.Since < f.Begin && f.End < commit.At
	})
	if fenced && (acked || len(copies) > 0) {
		c.report(FencedCommit, "%s", commit.Txn)
	}
}

// checkOffsets requires that a group has copied exactly the records below its offsets, each once.
func (c *checker) checkOffsets() {
	copiedBy := map[string]map[Source]string{}
	for _, commit := range c.Commits {
		if commit.Group == "" {
			continue
		}
		if copiedBy[commit.Group] == nil {
			copiedBy[commit.Group] = map[Source]string{}
		}
		for _, source := range c.copies[commit.Txn] {
			if other, ok := copiedBy[commit.Group][source]; ok && other != commit.Txn {
				c.report(Duplicate, "%s and %s both copied record %v", other, commit.Txn, source)
			}
			copiedBy[commit.Group][source] = commit.Txn
			if offset := c.Offsets[commit.Group][source.Partition]; source.Number >= offset {
				c.report(RecordsAlone, "%s copied record %v, and group %s is at %d", commit.Txn, source, commit.Group, offset)
			}
		}
	}
	for group, offsets := range c.Offsets {
		for partition, offset := range offsets {
			for number := range offset {
				if source := (Source{partition, number}); copiedBy[group][source] == "" {
					c.report(OffsetsAlone, "group %s is at %d, and record %v was not copied", group, offset, source)
				}
			}
		}
	}
}

// checkRead requires exactly the committed records of the range, and none before its commit was asked for.
func (c *checker) checkRead(read Read) {
	log, ok := c.logs[read.Log]
	if !ok {
		return // the round failed before the log was read
	}
	from := func(offset int64) int {
		return sort.Search(len(log), func(i int) bool { return log[i].Offset >= offset })
	}
	given := map[int64]bool{}
	for _, r := range read.Records {
		switch i := from(r.Offset); {
		case i == len(log) || log[i].Record != r:
			c.report(UnexpectedRead, "%s: %s got %+v", read.Log, read.Reader, r)
		case given[r.Offset] || r.Offset < read.From:
			c.report(Duplicate, "%s: %s got offset %d again", read.Log, read.Reader, r.Offset)
		case log[i].outcome == Aborted:
			c.report(AbortedRead, "%s: %s got offset %d of %s", read.Log, read.Reader, r.Offset, r.Txn)
		case log[i].outcome == "" || read.At < c.commits[r.Txn].At:
			c.report(OpenRead, "%s: %s got offset %d of %s", read.Log, read.Reader, r.Offset, r.Txn)
		}
		given[r.Offset] = true
	}
	for _, r := range log[from(read.From):from(max(read.From, read.Next))] {
		if r.outcome == Committed && !given[r.Offset] {
			c.report(LostWrite, "%s: %s read from %d to %d, and did not get offset %d of %s",
				read.Log, read.Reader, read.From, read.Next, r.Offset, r.Txn)
		}
	}
}
