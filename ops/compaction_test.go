package ops_test

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// compacting is a node whose smallTopic is compacted, with a clock. Its batches have 10 offsets and 100 bytes.
type compacting struct {
	*node
	now int64
}

// eager makes every record due at once.
const eager = "segment.bytes=14 min.cleanable.dirty.ratio=0 "

func newCompacting(t *testing.T, config string) *compacting {
	c := &compacting{newNode(t, rows(2)), startMs}
	c.settings.InlineBytes = ops.DefaultInlineBytes
	c.level(ops.CompactionLevel)
	require.Equal(t, ops.None, c.configure("cleanup.policy=compact "+config).Error)
	return c
}

// configure takes words: key=value, -key to unset one, and "mark".
func (c *compacting) configure(words string) ops.CreatedTopic {
	r := ops.CreateTopic{TopicID: smallTopic, TopicName: "small", NumPartitions: 1, Config: map[string]string{}}
	for word := range strings.FieldsSeq(words) {
		if key, value, ok := strings.Cut(word, "="); ok {
			r.Config[key] = value
		} else if key, ok := strings.CutPrefix(word, "-"); ok {
			r.Unset = append(r.Unset, key)
		} else {
			r.Compact = true
		}
	}
	return c.takes(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{r}}, c.now).(*ops.CreateTopicsResponse).Topics[0]
}

func (c *compacting) key() string { return fmt.Sprint("key-", len(c.log)) }

func (c *compacting) write(timestamps ...int64) {
	for _, ms := range timestamps {
		b := ops.PlainBatch(smallTopic, 0, 10).At(0, 100)
		b.BatchMaxTimestamp = ms
		c.takes(&ops.CommitFileRequest{ObjectKey: c.key(), FileSize: 100, Batches: []ops.CommitBatch{b}}, c.now)
	}
}

func (c *compacting) describe() *ops.DescribeTopicResponse {
	return c.takes(&ops.DescribeTopicRequest{TopicID: smallTopic}, c.now).(*ops.DescribeTopicResponse)
}

func (c *compacting) due() []ops.LogToCompact {
	return c.takes(&ops.FindLogsToCompactRequest{NowMs: c.now, MaxWaitMs: 10_000}, c.now).(*ops.FindLogsToCompactResponse).Logs
}

func beginRequest(pass int64) *ops.BeginCompactionRequest {
	return &ops.BeginCompactionRequest{MaxWaitMs: 10_000, Logs: []ops.BeginCompaction{{TopicID: smallTopic, Pass: pass}}}
}

// firstPass is the zero pass if none was given.
func firstPass(answer any) ops.CompactionPass {
	return append(answer.(*ops.BeginCompactionResponse).Passes, ops.CompactionPass{})[0]
}

func (c *compacting) begin() ops.CompactionPass { return firstPass(c.takes(beginRequest(0), c.now)) }

func (c *compacting) renews(p ops.CompactionPass) bool {
	return firstPass(c.takes(beginRequest(p.Pass), c.now)).Pass == p.Pass
}

// shrunk is a range of whole batches of 100 bytes, of which 30 bytes are left.
func shrunk(p ops.CompactionPass, base, end int64) ops.CompactBatch {
	return ops.CompactBatch{TopicID: smallTopic, Pass: p.Pass, BaseOffset: base, EndOffset: end, Replaced: (end - base) / 10, ReplacedBytes: (end - base) * 10,
		ByteSize: 30, MaxTimestamp: 7, UnreadOffset: -1, Last: end == p.EndOffset}
}

func (c *compacting) swapRequest(batches ...ops.CompactBatch) *ops.CompactBatchesRequest {
	r := &ops.CompactBatchesRequest{ObjectKey: c.key()}
	for _, b := range batches {
		if b.ByteOffset != -1 {
			b.ByteOffset, r.FileSize = r.FileSize, r.FileSize+b.ByteSize
		}
		r.Batches = append(r.Batches, b)
	}
	return r
}

func (c *compacting) swaps(want ops.Code, batches ...ops.CompactBatch) {
	c.t.Helper()
	for _, b := range c.takes(c.swapRequest(batches...), c.now).(*ops.CompactBatchesResponse).Batches {
		require.Equal(c.t, want, b.Error)
	}
}

// finish replaces what is left of a pass by 100 bytes.
func (c *compacting) finish(p ops.CompactionPass, tombstonesEnd int64) {
	b := shrunk(p, p.Position, p.EndOffset)
	b.Replaced, b.ReplacedBytes, b.ByteSize, b.TombstonesEnd = 0, 0, 100, tombstonesEnd
	for _, row := range c.rows() {
		if row.BaseOffset >= p.Position && row.BaseOffset < p.EndOffset {
			b.Replaced, b.ReplacedBytes = b.Replaced+1, b.ReplacedBytes+row.ByteSize
		}
	}
	c.swaps(ops.None, b)
}

func (c *compacting) rows() []ops.FoundBatch {
	return c.takes(&ops.FindBatchesRequest{FetchMaxBytes: math.MaxInt32, Inline: true, Requests: []ops.FindBatches{
		{TopicID: smallTopic, StartingOffset: c.describe().Logs[0].LogStartOffset, MaxPartitionFetchBytes: math.MaxInt32}}}, c.now).(*ops.FindBatchesResponse).Responses[0].Batches
}

// has compares the batches, each as offsets:byte offset+size, and has the state checked.
func (c *compacting) has(want string) {
	c.t.Helper()
	var got []string
	for _, b := range c.rows() {
		got = append(got, fmt.Sprintf("%d-%d:%d+%d", b.BaseOffset, b.LastOffset, b.ByteOffset, b.ByteSize))
	}
	require.Equal(c.t, want, strings.Join(got, " "))
	c.reopen()
}

func (c *compacting) mergeAll(gathers bool) {
	all := c.rows()
	b := ops.MergeBatch{TopicID: smallTopic, FirstBatchID: all[0].BatchID, Replaced: int64(len(all)), ByteSize: c.describe().Logs[0].ByteSize}
	r := &ops.MergeBatchesRequest{ObjectKey: c.key(), FileSize: b.ByteSize, Gathers: gathers, Batches: []ops.MergeBatch{b}}
	require.Equal(c.t, ops.None, c.takes(r, c.now).(*ops.MergeBatchesResponse).Batches[0].Error)
}

func TestWhichTopicsAreMarked(t *testing.T) {
	const policy = "cleanup.policy=compact"
	for _, tc := range []struct {
		name   string
		steps  []string
		marked bool
		last   ops.Code
	}{
		{"created with the policy", []string{"upgrade", policy}, true, ops.None},
		{"created without", []string{"upgrade", ""}, false, ops.None},
		{"gains the word", []string{"", "upgrade", policy + ",delete"}, true, ops.None},
		{"keeps the word", []string{"upgrade", policy, policy + ",delete", "retention.ms=5"}, true, ops.None},
		{"loses the word", []string{"upgrade", policy, "cleanup.policy=delete"}, false, ops.None},
		{"policy unset", []string{"upgrade", policy, "-cleanup.policy"}, false, ops.None},
		{"older", []string{policy, "upgrade"}, false, ops.None},
		{"older, same policy again", []string{policy, "upgrade", policy, policy + ",delete"}, false, ops.None},
		{"older, asked for", []string{policy, "upgrade", "mark"}, true, ops.None},
		{"older, loses and gains the word", []string{policy, "upgrade", "cleanup.policy=delete", policy}, true, ops.None},
		{"asked for without the policy", []string{"upgrade", "", "mark"}, false, ops.InvalidRequest},
		{"disabled", []string{"upgrade", "disable", policy}, false, ops.None},
		{"disabled, asked for", []string{"upgrade", "disable", policy, "mark"}, false, ops.InvalidRequest},
		{"remote storage", []string{"upgrade", policy + " remote.storage.enable=true", "mark"}, false, ops.InvalidRequest},
		{"lags that contradict", []string{"upgrade", "max.compaction.lag.ms=5", policy + " min.compaction.lag.ms=6"}, false, ops.InvalidConfig},
		{"lags that did before", []string{"max.compaction.lag.ms=5 min.compaction.lag.ms=6", "upgrade", policy}, true, ops.None},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, last := &compacting{newNode(t, ops.DefaultSettings()), startMs}, ops.None
			c.level(ops.CompactionLevel - 1)
			for _, step := range tc.steps {
				switch step {
				case "upgrade":
					c.level(ops.CompactionLevel)
				case "disable":
					c.settings.Compaction = false
				default:
					last = c.configure(step).Error
				}
			}
			require.Equal(t, tc.last, last)
			require.Equal(t, tc.marked, c.describe().CompactedSince != 0)
			c.write(1)
			c.now += 10_000
			require.Equal(t, tc.marked, c.begin().Pass != 0)
		})
	}
}

func TestNoPassBeginsWhileCompactionIsDisabled(t *testing.T) {
	c := newCompacting(t, eager)
	c.write(1)
	c.settings.Compaction = false
	require.Zero(t, c.begin())
	c.settings.Compaction = true
	require.NotZero(t, c.begin())
}

// Each log has 100 clean bytes up to offset 10 with a tombstone, from startMs. Dirty batches follow, a second apart.
func TestWhenAPassIsDue(t *testing.T) {
	const first = startMs + 1000
	for _, tc := range []struct {
		name, config string
		timestamps   []int64
		due          int64 // 0: never
		end, expired int64
	}{
		{"ratio and segment.ms", "segment.ms=3000", []int64{1, 1, 1}, first + 3000, 30, 0},
		{"ratio and the longest wait", "", []int64{1, 1}, first + 10_000, 30, 0},
		{"below the ratio", "min.cleanable.dirty.ratio=0.7 segment.bytes=14", []int64{1, 1}, 0, 0, 0},
		{"ratio and segment.bytes", "segment.bytes=300", []int64{1, 1, 1}, first + 2000, 40, 0},
		{"maximum lag", "min.cleanable.dirty.ratio=1 max.compaction.lag.ms=3000", []int64{1, 1, 1}, first + 3000, 30, 0},
		{"expired tombstone", "delete.retention.ms=4000 min.cleanable.dirty.ratio=1", []int64{1}, startMs + 4000, 10, 10},
		{"expired tombstone, and records that are not due", "delete.retention.ms=4000 min.cleanable.dirty.ratio=1 segment.ms=5000", []int64{1, 1}, startMs + 4000, 10, 10},
		{"minimum lag by the commit", eager + "min.compaction.lag.ms=5000", []int64{1, 1}, first + 5000, 20, 0},
		{"minimum lag by the record, and none behind it", eager + "min.compaction.lag.ms=5000", []int64{9000, 1}, 14_000, 30, 0},
		{"a record from the future, without a lag", eager, []int64{math.MaxInt64}, first, 20, 0},
		{"a record from the future, with one", eager + "min.compaction.lag.ms=1", []int64{math.MaxInt64}, 0, 0, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCompacting(t, eager)
			c.write(1)
			c.finish(c.begin(), 10)
			c.configure("-segment.bytes -min.cleanable.dirty.ratio")
			c.configure(tc.config)
			for _, ms := range tc.timestamps {
				c.now += 1000
				require.Empty(t, c.due())
				c.write(ms)
			}
			if early := cmp.Or(tc.due, 80_000_000) - 1; early >= c.now {
				c.now = early
				require.Empty(t, c.due())
				require.Zero(t, c.begin())
			}
			if c.now = tc.due; tc.due != 0 {
				require.Equal(t, tc.due, c.due()[0].DueSince)
				p := c.begin()
				require.Equal(t, []int64{0, 10, tc.end, tc.expired}, []int64{p.Position, p.KeysFrom, p.EndOffset, p.ExpiredBelow})
			}
		})
	}
}

func TestMergingDoesNotPostponeAPass(t *testing.T) {
	c := newCompacting(t, "segment.ms=4000")
	c.write(1)
	c.now += 1500
	c.write(1)
	c.mergeAll(false)
	c.now = startMs + 4000
	require.EqualValues(t, 20, c.begin().EndOffset)
}

func TestPassEndsAtTheLastStableOffsetAndForgetsAborts(t *testing.T) {
	c := newCompacting(t, eager)
	p := c.transactor("t")
	for range 2 { // offsets 0 to 3
		p.write(0)
		p.finish(false)
	}
	p.write(0)
	c.write(1)
	pass, marker := c.begin(), c.rows()[1].ByteSize
	require.EqualValues(t, 4, pass.EndOffset)
	expire := func() int64 { return c.takes(&ops.ExpireAbortsRequest{}, c.now).(*ops.ExpireAbortsResponse).Removed }
	one := func(base, size, unread int64) ops.CompactBatch {
		b := shrunk(pass, base, base+1)
		b.Replaced, b.ReplacedBytes, b.UnreadOffset = 1, size, unread
		return b
	}
	c.swaps(ops.None, one(0, 100, -1))
	require.Len(t, c.readCommitted(0, 0).Aborted, 2, "its marker is still there")
	require.Zero(t, expire())
	c.swaps(ops.None, one(1, marker, -1))
	require.Len(t, c.readCommitted(0, 0).Aborted, 1)
	c.swaps(ops.None, one(2, 100, 2), one(3, marker, -1))
	require.EqualValues(t, 1, expire())
	require.Len(t, c.readCommitted(0, 0).Aborted, 1, "its record could not be read, and stays")
	require.Zero(t, c.begin())

	p.finish(true)
	require.EqualValues(t, 2, c.begin().KeysFrom, "what was not read is tried again")
}

func TestCompactionWhileClocksAreInDoubt(t *testing.T) {
	c := newCompacting(t, eager+"delete.retention.ms=0")
	inDoubt := func() ops.CompactionPass {
		kept, _ := ops.WithoutAgeChecks(beginRequest(0), c.settings)
		return firstPass(c.takes(kept, c.now))
	}
	c.write(1)
	c.finish(c.begin(), 10)
	require.Zero(t, inDoubt())
	c.write(1)
	p := inDoubt()
	require.Equal(t, []int64{20, 0}, []int64{p.EndOffset, p.ExpiredBelow})
	c.finish(p, 10)

	c.configure("min.compaction.lag.ms=1")
	c.write(1)
	c.now += 1000
	require.Zero(t, inDoubt())
	require.EqualValues(t, 10, c.begin().ExpiredBelow)
}

func TestLeaseAndTakeOver(t *testing.T) {
	c := newCompacting(t, eager)
	c.write(1, 1, 1)
	first := c.begin()
	c.now += ops.CompactionLeaseMs - 1
	require.True(t, c.renews(first))
	c.now += ops.CompactionLeaseMs - 1
	c.swaps(ops.None, shrunk(first, 0, 10))
	c.write(1)
	c.now += ops.CompactionLeaseMs - 1
	require.True(t, c.due()[0].Leased, "a swap renews it too")
	require.Zero(t, c.begin())

	c.now++
	require.False(t, c.due()[0].Leased)
	second := c.begin()
	require.Equal(t, []int64{10, 10, 30}, []int64{second.Position, second.KeysFrom, second.EndOffset})
	require.False(t, c.renews(first))
	c.swaps(ops.OffsetOutOfRange, shrunk(first, 10, 20))
	c.swaps(ops.None, shrunk(second, 10, 30))
	require.False(t, c.renews(second), "it has ended")
	c.has("0-9:0+30 10-29:0+30 30-39:0+100")
	l := c.describe().Logs[0]
	require.Equal(t, []int64{c.now, 100, 160}, []int64{l.CompactedAt, l.DirtyBytes, l.ByteSize})
}

func TestRefusedSwaps(t *testing.T) {
	c := newCompacting(t, eager)
	c.write(1)
	c.finish(c.begin(), 0)
	c.write(1)
	p := c.begin()
	c.write(1)
	for _, tc := range []struct {
		want   ops.Code
		change func(*ops.CompactBatch)
	}{
		{ops.UnknownTopicOrPartition, func(b *ops.CompactBatch) { b.Partition++ }},
		{ops.OffsetOutOfRange, func(b *ops.CompactBatch) { b.Pass-- }},
		{ops.OffsetOutOfRange, func(b *ops.CompactBatch) { *b = shrunk(p, 10, 20) }},
		{ops.InvalidRequest, func(b *ops.CompactBatch) { *b = shrunk(p, 0, 30) }},
		{ops.InvalidRequest, func(b *ops.CompactBatch) { b.Replaced-- }},
		{ops.InvalidRequest, func(b *ops.CompactBatch) { b.ReplacedBytes++ }},
		{ops.InvalidRequest, func(b *ops.CompactBatch) { b.ReplacedBytes-- }},
		{ops.InvalidRequest, func(b *ops.CompactBatch) { b.EndOffset-- }},                        // nothing would be left of the cut batch
		{ops.InvalidRequest, func(b *ops.CompactBatch) { b.EndOffset, b.ReplacedBytes = 5, 50 }}, // ends before the previous pass did
		{ops.InvalidRequest, func(b *ops.CompactBatch) { b.ByteOffset = -1 }},                    // two batches cannot stay as one
		{ops.InvalidRequest, func(b *ops.CompactBatch) { b.ByteSize = math.MaxInt64 - 299 }},     // the log's size would overflow
	} {
		b, logged := shrunk(p, 0, 20), len(c.log)
		tc.change(&b)
		c.swaps(tc.want, b)
		require.Len(t, c.log, logged)
	}
	for field, change := range map[string]func(*ops.CompactBatch){
		"end_offset":     func(b *ops.CompactBatch) { b.BaseOffset = math.MinInt64 },
		"tombstones_end": func(b *ops.CompactBatch) { b.TombstonesEnd = 21 },
		"unread_offset":  func(b *ops.CompactBatch) { b.UnreadOffset = -2 },
		"replaced":       func(b *ops.CompactBatch) { b.Replaced = ops.MaxReplaced + 1 },
		"byte_size":      func(b *ops.CompactBatch) { b.ByteSize = 0 },
		"byte_offset":    func(b *ops.CompactBatch) { b.ByteOffset = math.MaxInt64 },
	} {
		r := c.swapRequest(shrunk(p, 0, 20))
		change(&r.Batches[0])
		c.refusesUnlogged(r, "batches[0]."+field+":")
	}
	c.refusesUnlogged(&ops.BeginCompactionRequest{Logs: make([]ops.BeginCompaction, ops.MaxPassesAtOnce+1)}, "logs")
	c.refusesUnlogged(&ops.FindLogsToCompactRequest{After: "x"}, "after")
	c.has("0-9:0+100 10-19:0+100 20-29:0+100")
}

func TestSwapIsRepeatedResumedAndFenced(t *testing.T) {
	c := newCompacting(t, eager)
	c.write(1, 1, 1, 1, 1)
	p := c.begin()
	extending, stays := shrunk(p, 20, 30), shrunk(p, 30, 40)
	extending.Extends, extending.MaxTimestamp, stays.ByteOffset = true, 9, -1
	r := c.swapRequest(shrunk(p, 0, 20), extending, stays, shrunk(p, 40, 50))

	fenced := *r
	fenced.ObjectKey = "fenced"
	c.takes(&ops.IsSafeToDeleteFileRequest{ObjectKey: "fenced", Fence: true}, c.now)
	c.refusesUnlogged(&fenced, string(ops.ObjectKeyFenced))

	c.interrupted(r, 1)
	c.has("0-19:0+30 20-29:0+100 30-39:0+100 40-49:0+100")
	for range 2 {
		answer := c.takes(r, c.now).(*ops.CompactBatchesResponse)
		require.True(t, answer.Replayed)
		require.Equal(t, ops.None, answer.Batches[3].Error)
		c.has("0-29:0+60 30-39:0+100 40-49:60+30")
	}
	require.EqualValues(t, 9, c.rows()[0].BatchMaxTimestamp)
	require.Len(t, c.takes(&ops.GetFilesToDeleteRequest{MarkedBefore: math.MaxInt64}, c.now).(*ops.GetFilesToDeleteResponse).Files, 4)
	r.FileSize++
	c.refusesUnlogged(r, string(ops.ObjectKeyConflict))
}

func TestBatchThatHasGrownBeyondThePassIsCut(t *testing.T) {
	for _, gathers := range []bool{false, true} {
		c := newCompacting(t, eager)
		write := func() {
			r := &ops.CommitFileRequest{ObjectKey: c.key(), FileSize: 100, Batches: []ops.CommitBatch{ops.PlainBatch(smallTopic, 0, 10).At(0, 100)}}
			if gathers {
				r.Bytes = smallBytes
			}
			c.takes(r, c.now)
		}
		write()
		write()
		p := c.begin()
		write()
		c.mergeAll(gathers)
		c.swaps(ops.None, shrunk(p, 0, 10), shrunk(p, 10, 20))
		c.has("0-9:0+30 10-19:30+30 20-29:200+100")
		require.EqualValues(t, 100, c.describe().Logs[0].DirtyBytes)
		require.EqualValues(t, 20, c.begin().KeysFrom, "the rest is dirty")
	}
}

func TestDeletionInTheMiddleOfAPass(t *testing.T) {
	deleteBelow := func(offset int64) ops.Request {
		return &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: smallTopic, Offset: offset}}}
	}
	for _, tc := range []struct {
		name          string
		deletion      ops.Request
		position, end int64
		left          string
	}{
		{"what the pass has written", deleteBelow(10), 10, 30, "10-29:0+100 30-39:0+100"},
		{"into the next batch", deleteBelow(15), 10, 30, "10-29:0+100 30-39:0+100"},
		{"the next batch", deleteBelow(20), 20, 30, "20-29:0+100 30-39:0+100"},
		{"all of the pass", deleteBelow(35), 30, 30, "30-39:0+100"},
		{"all", deleteBelow(-1), 40, 40, ""},
		{"retention", &ops.EnforceRetentionRequest{Requests: []ops.EnforceRetention{{TopicID: smallTopic, RetentionBytes: 200, RetentionMs: -1}}}, 20, 30, "20-29:0+100 30-39:0+100"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCompacting(t, eager)
			c.write(1, 1, 1)
			p := c.begin()
			c.write(1)
			c.swaps(ops.None, shrunk(p, 0, 10))
			c.takes(tc.deletion, c.now)
			if tc.position > 10 {
				c.swaps(ops.OffsetOutOfRange, shrunk(p, 10, 20))
			}
			p = firstPass(c.takes(beginRequest(p.Pass), c.now))
			require.Equal(t, []int64{tc.position, tc.end}, []int64{p.Position, p.EndOffset})
			c.finish(p, 0)
			c.has(tc.left)
		})
	}
}

func TestPassWaitsWhileItsTopicIsInTheTrashOrUnmarked(t *testing.T) {
	c := newCompacting(t, eager)
	c.write(1, 1, 1)
	p := c.begin()
	c.swaps(ops.None, shrunk(p, 0, 10))
	waits := func() {
		require.Empty(t, c.due())
		require.False(t, c.renews(p))
		c.swaps(ops.UnknownTopicOrPartition, shrunk(p, 10, 20))
	}
	c.takes(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{smallTopic}}, c.now)
	waits()
	c.takes(&ops.UndeleteTopicRequest{TopicID: smallTopic}, c.now)
	c.configure("cleanup.policy=delete")
	waits()
	c.configure("cleanup.policy=compact")
	c.swaps(ops.None, shrunk(p, 10, 20))
	c.has("0-9:0+30 10-19:0+30 20-29:0+100")

	c.takes(&ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{smallTopic}}, c.now)
	c.takes(&ops.PurgeDeletedLogsRequest{}, c.now)
	waits()
	require.Zero(t, c.meta().Totals.Batches)
	require.Zero(t, c.meta().Totals.FilesUploaded)
}

// With more passes than horizons some tombstones stay longer, and none goes early.
func TestTombstonesExpireFromTheEndOfTheirPass(t *testing.T) {
	const retention, every, passes = 10_000, 100, 3 * store.MaxHorizons
	c := newCompacting(t, fmt.Sprint(eager, "delete.retention.ms=", retention))
	for i := range int64(passes) {
		c.write(1)
		p := c.begin()
		require.Zero(t, p.ExpiredBelow)
		c.now = startMs + every*(i+1)
		c.finish(p, p.EndOffset)
	}
	c.reopen()
	expired := int64(0)
	for i := range int64(passes + 1) {
		c.now = startMs + retention + every*i
		if p := c.begin(); p.Pass != 0 {
			expired = p.ExpiredBelow
			c.finish(p, p.EndOffset)
		}
		require.LessOrEqual(t, expired, 10*i)
		require.GreaterOrEqual(t, expired, 10*(i-passes/8))
	}
	require.EqualValues(t, 10*passes, expired)
	c.now += 10 * retention
	require.Empty(t, c.due())
}

func TestFindLogsToCompactPages(t *testing.T) {
	c := newCompacting(t, "")
	var want []ops.LogRef
	for i, policy := range []string{"compact", "delete", "compact"} {
		id := store.TopicID{byte(i + 1)}
		c.takes(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: fmt.Sprint(i), NumPartitions: 3,
			Config: map[string]string{"cleanup.policy": policy}}}}, c.now)
		for _, partition := range []int32{0, 2} {
			c.takes(&ops.CommitFileRequest{ObjectKey: c.key(), FileSize: 100, Batches: []ops.CommitBatch{ops.PlainBatch(id, partition, 1).At(0, 100)}}, c.now)
			if policy == "compact" {
				want = append(want, ops.LogRef{TopicID: id, Partition: partition})
			}
		}
	}
	for rows := 1; rows < 24; rows++ {
		c.settings.Limits.AnswerRows = rows
		var got []ops.LogRef
		r, dirty := &ops.FindLogsToCompactRequest{NowMs: c.now}, int64(0)
		for more := true; more; more = r.After != "" {
			page := c.takes(r, c.now).(*ops.FindLogsToCompactResponse)
			for _, l := range page.Logs {
				got = append(got, ops.LogRef{TopicID: l.TopicID, Partition: l.Partition})
			}
			require.True(t, page.Next == "" || page.Next != r.After)
			r.After, dirty = page.Next, dirty+page.DirtyBytes
		}
		require.Equal(t, want, got, "%d rows a page", rows)
		require.EqualValues(t, 400, dirty)
	}
}
