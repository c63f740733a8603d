package sidetest_test

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/broker/migrate/internal/sidetest"
	"github.com/cpnode/cpnode/broker/migrate/internal/verify"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// pair is two ordinary topics, so that they can be made to differ.
type pair struct {
	t            *testing.T
	here, source *sidetest.Side
	config       verify.Config
	topic        *ops.TopicInfo
}

func newPair(t *testing.T, words string) *pair {
	t.Parallel()
	p := &pair{t: t, here: sidetest.Start(t, ops.CreateTopic{}, ""), source: sidetest.Start(t, ops.CreateTopic{}, "")}
	p.config = verify.Config{Plane: p.here.Embedded, Objects: p.here.Objects, Source: p.source.AsSource(), StepTime: time.Hour}
	p.topic, _ = p.here.Describe()
	p.topic.Migration.SourceTopicID = sidetest.TopicID
	p.write(words, words)
	return p
}

func (p *pair) write(here, source string) {
	p.here.Write(here)
	p.source.Write(source)
}

// writeGap leaves an offset as compaction does.
func (p *pair) writeGap(s *sidetest.Side) {
	const size = recordbatch.HeaderBytes
	key := rand.Text()
	require.NoError(p.t, s.Objects.Put(p.t.Context(), key, bytes.NewReader(recordbatch.AppendGap(nil, 1)), size))
	_, err := s.CommitFile(p.t.Context(), &ops.CommitFileRequest{Format: 1, ObjectKey: key, FileSize: size,
		Batches: []ops.CommitBatch{ops.PlainBatch(sidetest.TopicID, 0, 1).At(0, size)}})
	require.NoError(p.t, err)
}

// verify compares from an offset up to a seal, where 0 is none. One step and many must have the same result.
func (p *pair) verify(from, seal int64) verify.Result {
	_, logs := p.here.Describe()
	logs[0].Copy.Seal = cmp.Or(seal, -1)
	whole, err := verify.Partition(p.t.Context(), p.config, p.topic, &logs[0], from)
	require.NoError(p.t, err)
	shortest := p.config
	shortest.StepTime = 0
	sum := verify.Result{NextOffset: from}
	for sum.NextOffset >= 0 {
		step, err := verify.Partition(p.t.Context(), shortest, p.topic, &logs[0], sum.NextOffset)
		require.NoError(p.t, err)
		require.LessOrEqual(p.t, step.Equal, int64(1))
		step.Equal, step.Explained = step.Equal+sum.Equal, step.Explained+sum.Explained
		sum = step
	}
	require.Equal(p.t, whole, sum)
	return whole
}

func equal(records int64) verify.Result { return verify.Result{Equal: records, NextOffset: -1} }

func TestOnlyCommonOffsetsAreCompared(t *testing.T) {
	p := newPair(t, "a b c d")
	p.write("", "ahead")
	require.Equal(t, equal(4), p.verify(0, 0))
	p.write("own own", "")
	require.Equal(t, equal(4), p.verify(0, 4))
	require.Equal(t, "offset 5: the source ends at offset 5", p.verify(5, 0).Difference)
	p.source.DeleteBelow(1)
	require.Equal(t, equal(3), p.verify(0, 4))
	p.here.DeleteBelow(2)
	require.Equal(t, equal(2), p.verify(0, 4))
	p.source.DeleteBelow(5)
	require.Equal(t, equal(0), p.verify(0, 4))
}

func TestEveryFieldIsCompared(t *testing.T) {
	p, offset := newPair(t, ""), int64(0)
	for want, change := range map[string]func(*kgo.Record){
		"keys":      func(r *kgo.Record) { r.Key = nil },
		"values":    func(r *kgo.Record) { r.Value = nil },
		"headers":   func(r *kgo.Record) { r.Headers = nil },
		"timestamp": func(r *kgo.Record) { r.Timestamp = r.Timestamp.Add(time.Millisecond) },
	} {
		changed := sidetest.Record("a")
		change(changed)
		require.NoError(t, p.here.Kafka.ProduceSync(t.Context(), changed).FirstErr())
		p.source.Write("a")
		require.Contains(t, p.verify(offset, 0).Difference, want)
		offset++
	}
}

func TestOutcomesOfTransactions(t *testing.T) {
	p := newPair(t, "")
	p.write("commit abort open", "abort commit abort")
	require.Equal(t, "offset 0: the copy has a committed record, and the source has an aborted record", p.verify(0, 0).Difference)
	require.Equal(t, "offset 2: the copy has an aborted record, and the source has a committed record", p.verify(2, 0).Difference)
	require.Equal(t, equal(1), p.verify(4, 0), "the marker is not copied yet")
	p.topic.Migration.Abandoned = true
	require.Equal(t, equal(2), p.verify(2, 0))
}

func TestOnlyCompactionExplainsAGap(t *testing.T) {
	p := newPair(t, "a")
	p.writeGap(p.here)
	p.write("c", "b")
	p.writeGap(p.source)
	p.write("d", "d")
	require.Equal(t, "offset 1: the copy has no record, and the source has a committed record", p.verify(0, 0).Difference)
	require.Equal(t, "offset 2: the copy has a committed record, and the source has no record", p.verify(2, 0).Difference)
	p.topic.Config = map[string]string{"cleanup.policy": "compact,delete"}
	require.Equal(t, verify.Result{Equal: 2, Explained: 2, NextOffset: -1}, p.verify(0, 0))
}
