package kafka

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables"
)

const (
	upsertRowBytes = 200
	// upsertInterval is the time that each commit stands for. The benchmark does not wait for it.
	upsertInterval = 5 * time.Minute
	// worstCommit is the last before the first files are rewritten, at which almost a fifth of their rows are deleted.
	worstCommit = 21
)

// upsertLoad is a table of which a hundredth changes for each commit.
type upsertLoad struct {
	*lake
	topic    string
	producer *kgo.Client
	rows     int64
	random   *rand.Rand

	slowest time.Duration // CPU time of a commit, with the maintenance after it
	written int64
}

// tablesUpserts simulates a day of commits, or the time of `--for`.
func tablesUpserts(ctx context.Context, r *run) error {
	rows := size[int64](r, 10_000_000, 100_000)
	commits := int(r.length(24*time.Hour, 2*time.Hour) / upsertInterval)
	r.describe("an upsert table of %s rows of %d bytes, of which 1 %% change for each of %d commits", number(rows), upsertRowBytes, commits)
	err := r.onLake(ctx, func(ctx context.Context, l *lake) error {
		u := &upsertLoad{lake: l, rows: rows, random: rand.New(rand.NewPCG(1, 2))}
		if err := u.fill(ctx); err != nil {
			return err
		}
		r.peakMemory = 0
		return u.change(ctx, commits)
	}, noMerging...)
	if err == nil {
		r.atMost("peak memory of a whole broker", float64(r.peakMemory)/mebi, 512, " MiB")
	}
	return err
}

func (u *upsertLoad) fill(ctx context.Context) error {
	configs := map[string]*string{"table.mode": new("upsert"), "table.format": new("json"), "table.max.lag.ms": new("1000")}
	created, err := u.createTopicWith(ctx, backlogPartitions, configs)
	if err != nil {
		return err
	}
	u.topic = created.Topic
	u.producer, err = u.client(anyZone, kgo.DefaultProduceTopic(u.topic), kgo.MaxBufferedRecords(200_000))
	if err != nil {
		return err
	}
	err = u.withoutLatency(func() error {
		if err := u.produce(ctx, u.rows, func(n int64) int64 { return n }); err != nil {
			return err
		}
		return u.convert(ctx)
	})
	return cmp.Or(err, u.emptyCaches(ctx))
}

func (u *upsertLoad) produce(ctx context.Context, count int64, id func(n int64) int64) error {
	var first kgo.FirstErrPromise
	for n := range count {
		key := strconv.AppendInt(nil, id(n), 10)
		value := fmt.Appendf(make([]byte, 0, 2*upsertRowBytes), `{"id":%s,"version":%d,"token":"%016x%016x","text":"`,
			key, u.random.Int32(), u.random.Uint64(), u.random.Uint64())
		for len(value) < upsertRowBytes {
			value = append(append(value, u.orders.words[u.random.IntN(len(u.orders.words))]...), ' ')
		}
		u.producer.Produce(ctx, &kgo.Record{Key: key, Value: append(value[:upsertRowBytes-2], `"}`...)}, first.Promise())
	}
	return first.Err()
}

// convert resumes the table until it has all records, so that they become one commit if they fit.
func (u *upsertLoad) convert(ctx context.Context) error {
	if err := u.alter(ctx, u.topic, "table.enable", "true"); err != nil {
		return err
	}
	err := localcluster.Within(ctx, 4*conversionPatience, "the rows of "+u.topic, func() (bool, error) {
		t, err := u.plane.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: u.topic})
		if err != nil || t.Problem != "" {
			return false, cmp.Or(err, fmt.Errorf("the table of %s: %s", u.topic, t.Problem))
		}
		return tables.BacklogOf(t).Records == 0 && t.Totals.Rows == u.rows, nil
	})
	return cmp.Or(err, u.alter(ctx, u.topic, "table.enable", "false"))
}

func (u *upsertLoad) produceChanges(ctx context.Context) error {
	return u.produce(ctx, u.rows/100, func(int64) int64 { return u.random.Int64N(u.rows) })
}

func (u *upsertLoad) change(ctx context.Context, commits int) error {
	fresh, err := u.scan(ctx)
	var worst time.Duration
	for n := 1; n <= commits && err == nil; n++ {
		var measured phase
		measured, err = u.measure(ctx, "commit", func() error { return cmp.Or(u.produceChanges(ctx), u.convert(ctx)) })
		u.slowest = max(u.slowest, measured.cpu)
		u.written += measured.billed.Matching(func(key string) bool { return strings.HasPrefix(key, tables.DefaultPrefix) }).PutBytes
		if err == nil && (n == worstCommit || n == commits) {
			var took time.Duration
			took, err = u.scan(ctx)
			worst = max(worst, took)
		}
	}
	if err != nil {
		return err
	}
	r := u.run
	r.atMost("CPU of the slowest commit, with maintenance and the brokers' other work", u.slowest.Seconds(), 30, " s")
	r.atMost("bytes written for a changed byte", ratio(u.written, int64(commits)*u.rows/100*upsertRowBytes), 10, "")
	r.atMost("a full scan in DuckDB at the worst moment, against a fresh table", ratio(worst, fresh), 2, " times")
	return u.takeOver(ctx)
}

// takeOver measures from the death of the table's broker, so it includes the time until the others notice that.
func (u *upsertLoad) takeOver(ctx context.Context) error {
	t, err := u.plane.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: u.topic})
	if err = cmp.Or(err, u.produceChanges(ctx), u.alter(ctx, u.topic, "table.enable", "true")); err != nil {
		return err
	}
	u.cluster.Node(t.Writer).Kill()
	began := time.Now()
	err = localcluster.Within(ctx, 2*upsertInterval, "another broker's commit", func() (bool, error) {
		now, err := u.plane.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: u.topic})
		return err == nil && now.Writer != t.Writer, nil
	})
	u.run.atMost("first commit of a broker that takes over", time.Since(began).Seconds(), upsertInterval.Seconds(), " s")
	return err
}
