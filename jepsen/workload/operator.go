package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	nextTopicAfter = 0.3  // chance at each look of the operator, once a topic is switched
	giveUpTopic    = 0.01 // the same before: its replicas may all be gone
	uncleanChance  = 0.4  // that a topic begins with unclean elections allowed
	uncleanTries   = 20   // how often leaders are asked for after all brokers were fenced
	sealChance     = 0.3  // that the operator seals a partition at this look

	lowestSeal, highestSeal = 2, 1001 // where a classic log ends, says its leader
)

// Who of the brokers works, besides the id of one.
const (
	everybody = -1
	nobody    = -2
)

// uncleanElection is the key of a topic's config that allows such elections.
const uncleanElection = "unclean.leader.election.enable"

// operate does one of these: it makes a topic, switches it over, seals it by hand, or asks for
// elections, also for some that must be refused.
func (e *ensemble) operate(ctx context.Context) {
	c := &e.operator
	seen, switched := e.look(ctx, c)
	topic, ok := e.latest()
	switch {
	case !ok || switched && c.chance(nextTopicAfter) || c.chance(giveUpTopic):
		e.register(ctx)
	case e.unclean:
		e.replaceLeaders(ctx, topic)
	case c.chance(sealChance):
		e.override(ctx, seen)
	case c.chance(0.3):
		e.begin(ctx, topic)
	case c.chance(0.4):
		e.elect(ctx, topic, c.random.Int32N(switchedLogs), ops.ElectionUnclean)
	case c.chance(0.2):
		e.elect(ctx, topic, c.random.Int32N(switchedLogs), ops.ElectionPreferred)
	case c.chance(0.05):
		e.fence(ctx, e.brokers[c.random.IntN(brokers)])
	}
}

// look describes the latest topic, and says whether all of it is switched over.
func (e *ensemble) look(ctx context.Context, c *client) (seen []ops.DescribedPartition, switched bool) {
	answer := e.describe(ctx, c)
	if answer == nil {
		return nil, false
	}
	return answer.Responses,
		!slices.ContainsFunc(answer.Responses, func(p ops.DescribedPartition) bool { return p.State != ops.StatePrefixInRemoteStorage })
}

func (e *ensemble) elect(ctx context.Context, topic store.TopicID, partition int32, election string) *ops.ElectLeaderResponse {
	return send(ctx, &e.operator, api.ControlPlane.ElectLeader,
		&ops.ElectLeaderRequest{TopicID: topic, Partition: partition, Election: election})
}

// fence says whether the broker is fenced now.
func (e *ensemble) fence(ctx context.Context, b *broker) bool {
	return nil != send(ctx, &e.operator, api.ControlPlane.FenceBroker, &ops.FenceBrokerRequest{BrokerID: b.broker})
}

// replaceLeaders fences all brokers, and has the one that was fenced first elected while the
// others are away: it may lack what they had. Then no more such elections are allowed, as
// nothing is switched before.
func (e *ensemble) replaceLeaders(ctx context.Context, topic store.TopicID) {
	c := &e.operator
	e.alone.Store(nobody)
	order := c.random.Perm(brokers)
	for _, i := range order {
		for !e.fence(ctx, e.brokers[i]) && c.wait(ctx, retryPause) {
			continue
		}
	}
	first, before := e.brokers[order[0]], e.describe(ctx, c)
	e.alone.Store(first.broker)
	for range uncleanTries {
		if e.tiers != nil {
			first.step(ctx) // nobody works but in turn
		}
		if e.electAll(ctx, topic) || !c.wait(ctx, retryPause) {
			break
		}
	}
	if e.tiers != nil {
		e.tiers.replaced(before, e.describe(ctx, c))
	}
	e.alone.Store(everybody)
	answer := send(ctx, c, api.ControlPlane.RegisterPartitions,
		&ops.RegisterPartitionsRequest{
			TopicID: topic, TopicName: e.name, Partitions: []ops.RegisterPartition{}, Config: map[string]string{uncleanElection: "false"},
		})
	e.unclean = answer == nil || answer.Error != ops.None
}

// electAll asks for a leader of each partition, and says whether all have one.
func (e *ensemble) electAll(ctx context.Context, topic store.TopicID) bool {
	led := 0
	for p := range int32(switchedLogs) {
		if answer := e.elect(ctx, topic, p, ops.ElectionUnclean); answer != nil && answer.Error != ops.EligibleLeadersNotAvailable {
			led++
		}
	}
	return led == switchedLogs
}

// begin begins the switch. Where that is refused because remote storage may list records
// that are lost, the operator sooner or later says that they are gone.
func (e *ensemble) begin(ctx context.Context, topic store.TopicID) {
	c := &e.operator
	answer := send(ctx, c, api.ControlPlane.BeginSwitch, &ops.BeginSwitchRequest{TopicID: topic})
	if answer == nil || !strings.Contains(answer.Message, "--remote-cleaned") || c.chance(0.5) {
		return
	}
	for p := range int32(switchedLogs) {
		e.clean(ctx, topic, p)
	}
}

// clean says that remote storage holds nothing but the log's own records.
func (e *ensemble) clean(ctx context.Context, topic store.TopicID, p int32) {
	if e.tiers != nil {
		e.tiers.clean(p)
	}
	send(ctx, &e.operator, api.ControlPlane.OverrideSwitch,
		&ops.OverrideSwitchRequest{TopicID: topic, Partition: p, SealOffset: store.NoSwitch, RemoteCleaned: true})
}

// override seals a partition without asking its leader, or again further down while its
// prefix is uploaded.
func (e *ensemble) override(ctx context.Context, seen []ops.DescribedPartition) {
	if len(seen) == 0 {
		return
	}
	c := &e.operator
	p := &seen[c.random.IntN(len(seen))]
	least, end := int64(lowestSeal), int64(highestSeal)
	switch p.State {
	case ops.StateSwitchPending:
	case ops.StatePrefixWaitingForUpload:
		end = p.ClassicToDisklessStartOffset
	default:
		return
	}
	if e.tiers != nil { // whose log is soon longer than what remote storage lists
		least = max(least, end-10)
	}
	q := &ops.OverrideSwitchRequest{
		TopicID: p.TopicID, Partition: p.Partition, SealOffset: between(c.random, least, end), LogEndOffset: end,
	}
	answer := send(ctx, c, api.ControlPlane.OverrideSwitch, q)
	if e.tiers != nil && answer != nil {
		e.tiers.sealed(q, answer)
	}
}

// register makes another topic, which begins classic, once all brokers live: a partition
// whose replicas are fenced has none in sync.
func (e *ensemble) register(ctx context.Context) {
	for _, b := range e.brokers {
		if _, lives := b.state(); !lives {
			return
		}
	}
	if e.tiers != nil {
		e.tiers.leave(ctx)
	}
	first := e.brokers[0].broker
	e.made++
	topic := store.TopicID{0x05, byte(first), 6: 0x40, 8: 0x80, 14: byte(e.made >> 8), 15: byte(e.made)}
	unclean := e.operator.chance(uncleanChance)
	q := &ops.RegisterPartitionsRequest{
		TopicID: topic, TopicName: fmt.Sprintf("switched-%d-%d", first, e.made),
		Config: map[string]string{"remote.storage.enable": "true", uncleanElection: fmt.Sprint(unclean)},
	}
	for p := range int32(switchedLogs) {
		q.Partitions = append(q.Partitions,
			ops.RegisterPartition{Partition: p, Replicas: []int32{first + p%brokers, first + (p+1)%brokers, first + (p+2)%brokers}})
	}
	answer := send(ctx, &e.operator, api.ControlPlane.RegisterPartitions, q)
	if answer == nil {
		return
	}
	if e.expect(answer.Error == ops.None, "%s is not registered: %s %s", q.TopicName, answer.Error, answer.Message) {
		e.name, e.unclean = q.TopicName, unclean
		e.mu.Lock()
		e.topics = append(e.topics, topic)
		e.mu.Unlock()
	}
}
