package kafka

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
)

// quickDeletion shortens the waits between a record's expiry and the deletion of its object, which add up to over an hour.
var quickDeletion = []string{"--merge.min.age.ms=5000", "--merge.interval.ms=2000", "--retention.enforcement.interval.ms=1000",
	"--clock.settle.ms=0", "--file.cleaner.interval.ms=2000", "--file.cleaner.retention.period.ms=5000"}

// deletionWindow is the sum of those waits, and time for the work.
const deletionWindow = 25 * time.Second

// reclaim has a busy topic with short retention share its objects with a quiet one without any.
func reclaim(ctx context.Context, r *run) error {
	r.setting("`" + strings.Join(quickDeletion, " ") + "`")
	rate, length := recordsIn(size(r, 20.0, 2)), r.length(15*time.Second, 2*time.Second)
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		busy, busyErr := p.stream(ctx, streamConfig{partitions: size(r, 10, 1), route: viaBucket, producers: zones[:1]})
		quiet, quietErr := p.stream(ctx, streamConfig{partitions: 20, route: viaBucket, producers: zones[:1]})
		if err := errors.Join(busyErr, quietErr); err != nil {
			return err
		}
		if err := errors.Join(busy.setRetention(ctx, "600000"), quiet.setRetention(ctx, "-1")); err != nil {
			return err
		}
		alone, err := p.measure(ctx, "large-rows", func() error { return busy.fillAt(ctx, rate*int64(length.Seconds()), length) })
		if err != nil {
			return err
		}
		r.describe("rows of 0.5 MB with ten minutes of retention")
		r.withRequests(alone).note("written", megabytes(busy.sent), " MB")
		r.atMost("copied by merging", float64(alone.Matching(isMerged).PutBytes)/1e6, 0, " MB")

		var both errgroup.Group
		both.Go(func() error { return busy.fillAt(ctx, rate*int64(length.Seconds()), length) })
		both.Go(func() error { return quiet.fillAt(ctx, rate/100*int64(length.Seconds()), length) })
		if err := errors.Join(both.Wait(), busy.setRetention(ctx, "1"), sleep.For(ctx, deletionWindow)); err != nil {
			return err
		}
		stored, err := p.storedBytes(ctx)
		if err != nil {
			return err
		}
		r.describe("the bucket, %s after a busy topic has expired beside a quiet one", deletionWindow)
		r.note("expired", megabytes(busy.sent), " MB")
		r.note("live", megabytes(quiet.sent), " MB")
		r.atMost("stored, with the archive", float64(stored)/1e6, 1.25*megabytes(quiet.sent)+64*mebi/1e6, " MB")
		return quiet.verify(ctx, "b", quiet.partitions)
	}, quickDeletion...)
}

func (s *stream) setRetention(ctx context.Context, millis string) error {
	change := []kadm.AlterConfig{{Name: "retention.ms", Value: &millis}}
	altered, err := kadm.NewClient(s.clients[0]).AlterTopicConfigs(ctx, change, s.topic)
	for _, topic := range altered {
		err = errors.Join(err, topic.Err)
	}
	return err
}

func (p *peer) storedBytes(ctx context.Context) (sum int64, _ error) {
	objects, err := objectstore.OpenS3(ctx, p.bucket.S3Config())
	if err != nil {
		return 0, err
	}
	defer objects.Close() //nolint:errcheck // it only lists
	err = objects.List(ctx, "", "", func(o objectstore.Object) bool {
		sum += o.Size
		return true
	})
	return sum, err
}
