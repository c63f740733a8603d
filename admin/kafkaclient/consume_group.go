package kafkaclient

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

// handoverTime is longer than the heartbeat interval of the members that give up partitions.
const handoverTime = 5 * time.Second

// groupOptions hold a rebalance back between a poll and its commit. The assignors are those that other clients
// have by default.
func (r *consumer) groupOptions() []kgo.Opt {
	return []kgo.Opt{kgo.ConsumerGroup(r.Group), kgo.ConsumeTopics(r.Topic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.Balancers(kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.CooperativeStickyBalancer()),
		kgo.OnPartitionsAssigned(r.onAssigned), kgo.OnPartitionsRevoked(r.onRevoked), kgo.OnPartitionsLost(r.onRevoked),
		kgo.AdjustFetchOffsetsFn(r.onOffsets), kgo.RetryTimeoutFn(groupRetryTimeout)}
}

// groupRetryTimeout returns how long the client library retries a request. The library retries silently, so an offset commit returns early
// to the consumer, which warns of the outage and retries.
func groupRetryTimeout(key int16) time.Duration {
	const (
		commitTimeout  = 2 * time.Second
		sessionTimeout = 45 * time.Second // the library's default
	)
	if kmsg.Key(key) == kmsg.OffsetCommit {
		return commitTimeout
	}
	return sessionTimeout
}

func (r *consumer) onAssigned(_ context.Context, _ *kgo.Client, added map[string][]int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.assigned, r.joined = true, time.Now()
	for _, p := range added[r.Topic] {
		if _, known := r.next[p]; !known {
			r.next[p] = -1
		}
	}
}

func (r *consumer) onRevoked(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.assigned = false
	for _, p := range lost[r.Topic] {
		delete(r.next, p)
	}
}

// onOffsets starts the partitions without a commit at From.
func (r *consumer) onOffsets(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, o := range offsets[r.Topic] {
		next := o.EpochOffset().Offset
		if next < 0 {
			next = r.starts[p]
		}
		r.next[p] = next // it may lie below the log start, which is then reported
		offsets[r.Topic][p] = kgo.NewOffset().At(max(next, r.spans[p].start))
	}
	return offsets, nil
}

// commit goes on after an interrupt, because the records are printed. It waits for a missing coordinator as a poll waits for a leader.
func (r *consumer) commit(ctx context.Context, reached map[int32]int64) error {
	ctx, cancel := afterInterrupt(ctx)
	defer cancel()
	for failures := new(outage); ; sleep.For(ctx, retryPause) {
		err := r.commitOnce(ctx, reached)
		if transient(err) && ctx.Err() == nil {
			if err = r.endure(failures, err); err == nil {
				continue
			}
		}
		if err != nil {
			return fmt.Errorf("group %s: the last records were printed but not committed: %w", safetext.Name(r.Group), err)
		}
		return nil
	}
}

func (r *consumer) commitOnce(ctx context.Context, reached map[int32]int64) (err error) {
	offsets := map[int32]kgo.EpochOffset{}
	for p, next := range reached {
		offsets[p] = kgo.EpochOffset{Epoch: -1, Offset: next}
	}
	r.kafka.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{r.Topic: offsets},
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, failed error) {
			if err = failed; err != nil {
				return
			}
			for _, t := range response.Topics {
				for _, p := range t.Partitions {
					err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
				}
			}
		})
	return err
}
