package migration

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/test/framework/must"
)

// commit sets the group's offsets in all partitions of a topic, as a consumer that uses assign does.
func (m *migration) commit(ctx context.Context, addrs []string, topic string, offset int64) {
	admin := kadm.NewClient(connect(addrs))
	defer admin.Close()
	var offsets kadm.Offsets
	for partition := range int32(partitions) {
		offsets.AddOffset(topic, partition, offset, -1)
	}
	must.Retry(ctx, "a commit", func() { must.Do(admin.CommitAllOffsets(ctx, m.topic, offsets)) })
}

// expectOffsets asks for the topic's partitions by name, as a consumer does when it starts.
func (m *migration) expectOffsets(ctx context.Context, addrs []string, want int64, violation string) {
	client := connect(addrs)
	defer client.Close()
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group, request.Topics = m.topic, []kmsg.OffsetFetchRequestTopic{{Topic: m.topic}}
	for partition := range int32(partitions) {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, partition)
	}
	var fetched []kmsg.OffsetFetchResponseTopicPartition
	must.Retry(ctx, "the group's offsets", func() {
		response := must.Get(request.RequestWith(ctx, client))
		must.Hold(response.ErrorCode == 0 && len(response.Topics) == 1, "the response is %+v", response)
		fetched = response.Topics[0].Partitions
		must.Hold(len(fetched) == partitions, "the response is %+v", response)
		for _, p := range fetched {
			must.Do(kerr.ErrorForCode(p.ErrorCode))
		}
	})
	for _, p := range fetched {
		must.Hold(p.Offset == want, "%s: partition %d is at %d instead of %d", violation, p.Partition, p.Offset, want)
	}
}

// rollBack has a group that was tried here on another topic move, go back, come again, and go back before a revert.
func (m *migration) rollBack(ctx context.Context) {
	here, source, trial := m.KafkaAddrs(), m.source.addrs(), m.topic+"-trial"
	admin := kadm.NewClient(connect(here))
	defer admin.Close()
	must.Retry(ctx, "the trial's topic", func() { must.Get(admin.CreateTopic(ctx, partitions, -1, nil, trial)) })
	m.commit(ctx, here, trial, 0)

	m.createTopic(ctx, -1, map[string]*string{})
	m.fill(ctx, "before", 10*partitions)
	m.commit(ctx, source, m.topic, 1)
	m.startCopy(ctx)
	m.commit(ctx, source, m.topic, 2)
	m.expectOffsets(ctx, here, 2, NotContinued)

	m.commit(ctx, here, m.topic, 3)
	m.expectOffsets(ctx, here, 3, Overwritten)
	m.commit(ctx, source, m.topic, 5)
	m.killRaftLeader(ctx)
	m.expectOffsets(ctx, here, 5, NotContinued)

	// The revert must begin before the source's last commit is copied.
	m.commit(ctx, here, m.topic, 6)
	m.commit(ctx, source, m.topic, 9)
	m.giveUp(ctx)
	m.awaitEnd(ctx)
	m.expectOffsets(ctx, source, 9, Rewound)
}
