package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/tables"
)

const (
	upsertRowBytes = 200
	// upsertInterval is the time that each commit stands for. The benchmark does not wait for it.
	upsertInterval = 5 * time.Minute
)

// upsertFlags leave a broker little memory beside that of the table, and free the bucket of the records that have been converted.
var upsertFlags = []string{
	"--fetch.cache.max.bytes=16777216", "--clock.settle.ms=0", "--file.cleaner.interval.ms=2000", "--file.cleaner.retention.period.ms=5000",
}

// upsertLoad is a table of which a hundredth changes for each commit.
type upsertLoad struct {
	*lake
	*tableWatch
	topic         string
	producer      *kgo.Client
	rows          int64
	commits       int
	formatVersion string
	random        *rand.Rand

	cpu, slowest time.Duration // of all commits and of one, with the maintenance after it
	written      int64
	// A scan is slowest at one of the last two, which are from before the maintenance.
	fresh, mostDeletes, mostFiles tableVersion
}

// tablesUpserts simulates a day of commits, or the time of `--for`.
func tablesUpserts(ctx context.Context, r *run) error {
	return onUpsertTable(ctx, r, topicconfig.IcebergV2, func(ctx context.Context, u *upsertLoad) error {
		r.peakMemory = 0
		if err := commitInTurns(ctx, u); err != nil {
			return err
		}
		r.note("CPU of a commit, with maintenance and the brokers' other work", u.meanCPU().Seconds(), " s")
		r.atMost("the same, of the slowest", u.slowest.Seconds(), 30, " s")
		r.atMost("peak memory of a whole broker", float64(r.peakMemory)/mebi, 512, " MiB")
		r.atMost("bytes written for a changed byte", u.writeAmplification(), 10, "")
		return errors.Join(u.compareScans(ctx), u.takeOver(ctx))
	})
}

// onUpsertTable starts a cluster, fills its table, and calls measure.
func onUpsertTable(ctx context.Context, r *run, formatVersion string, measure func(context.Context, *upsertLoad) error) error {
	rows := size[int64](r, 10_000_000, 100_000)
	commits := int(r.length(24*time.Hour, 2*time.Hour) / upsertInterval)
	r.describe("an upsert table of %s rows of %d bytes, of which 1 %% change for each of %d commits", number(rows), upsertRowBytes, commits)
	r.setting("`" + strings.Join(upsertFlags, " ") + "`")
	return r.onLake(ctx, func(ctx context.Context, l *lake) error {
		objects, err := objectstore.OpenS3(ctx, l.bucket.S3Config())
		if err != nil {
			return err
		}
		defer objects.Close() //nolint:errcheck // it has written nothing
		u := &upsertLoad{lake: l, tableWatch: watchTable(l.bucket, objects), rows: rows, random: rand.New(rand.NewPCG(1, 2))}
		u.commits = commits
		u.formatVersion = formatVersion
		err = u.withoutLatency(func() error { return u.fill(ctx) })
		if err != nil {
			return err
		}
		return measure(ctx, u)
	}, slices.Concat(noMerging, upsertFlags)...)
}

// commitInTurns runs all commits without the bucket's latency. Several loads take turns, so that a change of the machine's speed affects
// them all.
func commitInTurns(ctx context.Context, loads ...*upsertLoad) error {
	for n := 1; n <= loads[0].commits; n++ {
		for _, u := range loads {
			if err := u.withoutLatency(func() error { return u.commit(ctx, n) }); err != nil {
				return err
			}
		}
	}
	return nil
}

func (u *upsertLoad) meanCPU() time.Duration { return u.cpu / time.Duration(max(u.commits, 1)) }

func (u *upsertLoad) writeAmplification() float64 {
	return ratio(u.written, int64(u.commits)*u.rows/100*upsertRowBytes)
}

func (u *upsertLoad) describe(ctx context.Context) (*ops.DescribeTableResponse, error) {
	return u.plane.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: u.topic})
}

// fill ends with a restart, so that its memory does not count.
func (u *upsertLoad) fill(ctx context.Context) error {
	configs := map[string]*string{"table.mode": new("upsert"), "table.format": new("json"), "table.max.lag.ms": new("1000")}
	if u.formatVersion != topicconfig.IcebergV2 { // earlier releases do not know the config
		configs[topicconfig.TableFormatVersion.Name] = &u.formatVersion
	}
	created, err := u.createTopicWith(ctx, backlogPartitions, configs)
	if err != nil {
		return err
	}
	u.topic = created.Topic
	u.producer, err = u.client(anyZone, kgo.DefaultProduceTopic(u.topic), kgo.MaxBufferedRecords(200_000))
	if err != nil {
		return err
	}
	if err := u.produce(ctx, u.rows, func(n int64) int64 { return n }); err != nil {
		return err
	}
	if err := u.convert(ctx); err != nil {
		return err
	}
	t, err := u.describe(ctx)
	if err != nil {
		return err
	}
	u.fresh, err = u.readVersion(ctx, path.Join(tables.DefaultPrefix, t.Folder, t.Metadata))
	if err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "   fresh:", &u.fresh)
	return u.restart(ctx, slices.Concat(noMerging, upsertFlags)...)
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

// convert resumes the table until it has all records, so that they become one commit if they fit. It then waits for the maintenance.
func (u *upsertLoad) convert(ctx context.Context) error {
	if err := u.alter(ctx, u.topic, "table.enable", "true"); err != nil {
		return err
	}
	err := localcluster.Within(ctx, 8*conversionPatience, "the rows of "+u.topic, func() (bool, error) {
		t, err := u.describe(ctx)
		if err != nil || t.Problem != "" {
			return false, cmp.Or(err, fmt.Errorf("the table of %s: %s", u.topic, t.Problem))
		}
		return tables.BacklogOf(t).Records == 0 && t.Totals.Rows == u.rows && u.isMaintained(), nil
	})
	return cmp.Or(err, u.alter(ctx, u.topic, "table.enable", "false"))
}

func (u *upsertLoad) produceChanges(ctx context.Context) error {
	return u.produce(ctx, u.rows/100, func(int64) int64 { return u.random.Int64N(u.rows) })
}

// commit measures the nth commit with its maintenance.
func (u *upsertLoad) commit(ctx context.Context, n int) error {
	measured, err := u.measure(ctx, fmt.Sprint("commit-", n), func() error { return cmp.Or(u.produceChanges(ctx), u.convert(ctx)) })
	if err != nil {
		return err
	}
	requests := measured.billed.WithPrefix(tables.DefaultPrefix)
	v, err := u.firstVersion(ctx, requests)
	if err != nil {
		return err
	}
	u.cpu += measured.cpu
	u.slowest = max(u.slowest, measured.cpu)
	u.written += requests.PutBytes
	if n == 1 {
		u.fresh.uses = v.uses
	}
	if v.DeletedRows > u.mostDeletes.DeletedRows {
		u.mostDeletes = v
	}
	if cmp.Or(cmp.Compare(v.DataFiles, u.mostFiles.DataFiles), cmp.Compare(v.DeletedRows, u.mostFiles.DeletedRows)) > 0 {
		u.mostFiles = v
	}
	u.watchNodes() // updates the peak
	fmt.Fprintf(os.Stderr, "   v%s, commit %d: %s; %.1f s of CPU, %.0f MB read, %.0f MB written, peak memory %d MiB\n",
		u.formatVersion, n, &v, measured.cpu.Seconds(), float64(requests.GetBytes)/mega, float64(requests.PutBytes)/mega,
		u.run.peakMemory/mebi)
	return errors.Join(u.deleteRecords(ctx), u.deleteReplaced(ctx, v, u.fresh, u.mostDeletes, u.mostFiles))
}

func (u *upsertLoad) deleteRecords(ctx context.Context) error {
	admin := kadm.NewClient(u.producer)
	ends, err := admin.ListEndOffsets(ctx, u.topic)
	if err != nil {
		return err
	}
	deleted, err := admin.DeleteRecords(ctx, ends.Offsets())
	return cmp.Or(err, deleted.Error())
}

// takeOver measures from the death of the table's broker, so it includes the time until the others notice that.
func (u *upsertLoad) takeOver(ctx context.Context) error {
	t, err := u.describe(ctx)
	if err = cmp.Or(err, u.produceChanges(ctx), u.alter(ctx, u.topic, "table.enable", "true")); err != nil {
		return err
	}
	u.cluster.Node(t.Writer).Kill()
	began := time.Now()
	err = localcluster.Within(ctx, 2*upsertInterval, "another broker's commit", func() (bool, error) {
		now, err := u.describe(ctx)
		return err == nil && now.Writer != t.Writer, nil
	})
	u.run.atMost("first commit of a broker that takes over", time.Since(began).Seconds(), upsertInterval.Seconds(), " s")
	return err
}
