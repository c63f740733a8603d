package shares

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/jepsen/shares/verify"
	"github.com/cpnode/cpnode/test/framework/must"
)

// scriptPatience is far above the second in which a holder notices a change.
const scriptPatience = 15 * time.Second

// script is a partition of its own, with a group of the same name that has no members. Its locks outlast the script.
type script struct {
	*round
	partition partition
	client    *kgo.Client
}

func (r *round) newScript(ctx context.Context) *script {
	r.scripts++
	s := &script{round: r, partition: r.createTopic(ctx, fmt.Sprint(r.name, "-script-", r.scripts), 1, nil)[0]}
	s.client = r.connect(kgo.DefaultProduceTopic(s.partition.topic))
	r.configureGroup(ctx, s.partition.topic, groupconfig.ShareLockDuration.Name, "60000")
	s.rewind(ctx)
	return s
}

func (s *script) session(member string) *session {
	return &session{client: s.client, group: s.partition.topic, member: member, partition: s.partition}
}

func (s *script) produce(ctx context.Context) {
	must.Do(s.client.ProduceSync(ctx, kgo.StringRecord("v")).FirstErr())
}

// rewind resets the group to offset 0.
func (s *script) rewind(ctx context.Context) {
	request := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	request.GroupID = s.partition.topic
	request.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: s.partition.topic, Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
	}
	must.Retry(ctx, "the reset", func() {
		response := must.Get(request.RequestWith(ctx, s.client))
		must.Do(kerr.ErrorForCode(response.ErrorCode))
		must.Do(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	})
}

// awaitOffset fetches until a session has the lock of an offset. It is a violation of that kind if it never does.
func (s *script) awaitOffset(ctx context.Context, session *session, offset int64, kind string) (locks []lock) {
	err := must.Try(func() {
		must.RetryWithin(ctx, scriptPatience, fmt.Sprint("offset ", offset), func() {
			locks = must.Get(session.fetch(ctx, false))
			must.Hold(len(locks) > 0 && locks[len(locks)-1].offset == offset, "it got %+v", locks)
		})
	})
	if err != nil && ctx.Err() == nil {
		s.violate(kind, "%s: %v", s.partition, err)
	}
	must.Do(err)
	return locks
}

// reset rewinds a group under a session that has outlived its member: first while that has a lock, and then while it is idle.
func (r *round) reset(ctx context.Context) {
	s := r.newScript(ctx)
	defer s.client.Close()
	s.produce(ctx)
	zombie := s.session("zombie")
	locks := s.awaitOffset(ctx, zombie, 0, verify.Stalled)
	s.rewind(ctx)
	if zombie.acknowledge(ctx, locks, all(ackAccept)) == nil {
		r.violate(verify.FencedWrite, "%s: a lock from before a reset was acknowledged", s.partition)
	}
	must.Retry(ctx, "an acknowledgement", func() {
		must.Do(zombie.acknowledge(ctx, s.awaitOffset(ctx, zombie, 0, verify.ResetUnnoticed), all(ackAccept)))
	})
	s.rewind(ctx)
	s.awaitOffset(ctx, zombie, 0, verify.ResetUnnoticed)
}

// gap has one session keep the first record, while another needs the one after more aborted records than the window has room for.
func (r *round) gap(ctx context.Context) {
	s := r.newScript(ctx)
	defer s.client.Close()
	s.produce(ctx)
	s.awaitOffset(ctx, s.session("slow"), 0, verify.Stalled)
	aborting := r.connect(kgo.DefaultProduceTopic(s.partition.topic), kgo.TransactionalID(s.partition.topic))
	defer aborting.Close()
	must.Do(aborting.BeginTransaction())
	const aborted, markers = 3 * maxLocks, 1
	records := make([]*kgo.Record, aborted)
	for i := range records {
		records[i] = kgo.StringRecord("aborted")
	}
	must.Do(aborting.ProduceSync(ctx, records...).FirstErr())
	must.Do(aborting.EndTransaction(ctx, kgo.TryAbort))
	s.produce(ctx)
	s.awaitOffset(ctx, s.session("other"), 1+aborted+markers, verify.WindowFull)
}
