package groups

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The topics of a round, without its prefix.
const (
	// shared only grows, because classic members go by its name.
	shared = "-a"
	// passing is deleted, undeleted and made again.
	passing = "-b"
	// decoy begins like a name that the members' expression matches.
	decoy    = "-a-old"
	recorded = "-records"
)

// topic is one incarnation. Its fields need the round's lock, but for the id and the name.
type topic struct {
	id         store.TopicID
	name       string
	partitions int32
	lives      bool
}

type partition struct {
	topic  *topic
	number int32
}

func (p partition) String() string {
	return fmt.Sprintf("%s(%x)/%d", p.topic.name, p.topic.id[:2], p.number)
}

func (r *round) createTopics(ctx context.Context) {
	for _, name := range []string{shared, passing, decoy, recorded} {
		r.create(ctx, name)
	}
}

func (r *round) create(ctx context.Context, name string) {
	t := &topic{name: r.name + name, lives: true}
	rand.Read(t.id[:])
	r.locked(func() { r.topics = append(r.topics, t) })
	r.grow(ctx, t, 12)
}

func (r *round) grow(ctx context.Context, t *topic, by int32) {
	must.Retry(ctx, "topic "+t.name, func() {
		made := must.Get(r.Control.CreateTopics(ctx, &ops.CreateTopicsRequest{
			Topics: []ops.CreateTopic{{TopicID: t.id, TopicName: t.name, NumPartitions: t.partitions + by}},
		}))
		must.Hold(made.Topics[0].Error == ops.None, "%s", made.Topics[0].Error)
	})
	r.locked(func() { t.partitions += by })
}

// find returns a copy of the latest topic that is wanted, and the topic.
func (r *round) find(wanted func(*topic) bool) (now topic, t *topic) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range slices.Backward(r.topics) {
		if wanted(t) {
			return *t, t
		}
	}
	return topic{}, nil
}

func (r *round) topic(name string) *topic {
	_, t := r.find(func(t *topic) bool { return t.name == r.name+name })
	return t
}

func (r *round) trash(ctx context.Context, t *topic) {
	must.Retry(ctx, "topic "+t.name+" to be deleted", func() {
		must.Get(r.Control.TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{t.id}}))
	})
	r.locked(func() { t.lives = false })
}

// changeTopics has topics grow, go and return.
func (r *round) changeTopics(ctx context.Context) {
	pause := func() { must.Sleep(ctx, time.Duration(r.Random.IntN(1500))*time.Millisecond) }
	t := r.topic(passing)
	r.grow(ctx, r.topic(shared), 1+r.Random.Int32N(3))
	r.trash(ctx, t)
	pause()
	must.Retry(ctx, "topic "+t.name+" to be undeleted", func() {
		must.Get(r.Control.UndeleteTopic(ctx, &ops.UndeleteTopicRequest{TopicID: t.id}))
	})
	r.locked(func() { t.lives = true })
	r.grow(ctx, t, 2)
	pause()
	r.trash(ctx, t)
	pause()
	r.create(ctx, passing)
}
