package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/server/localcluster"
)

// companyGroups are consumer groups that commit their offsets at franz-go's default interval.
type companyGroups struct {
	admin   *kadm.Client
	topics  map[string]*companyTopic // by group
	members []*kgo.Client
	cancel  context.CancelFunc
	polling sync.WaitGroup
}

// startGroups gives the bulk topic a group with a member in each zone. The other groups have one member, and take the small topics in turn.
func (c *companyRun) startGroups(ctx context.Context) (*companyGroups, error) {
	admin, err := c.client(anyZone)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	g := &companyGroups{admin: kadm.NewClient(admin), topics: map[string]*companyTopic{}, cancel: cancel}
	for _, zone := range zones {
		err = errors.Join(err, g.join(ctx, c.peer, zone, c.bulk.name, c.bulk))
	}
	small := slices.Concat([]*companyTopic{c.transactional, c.compacted}, c.quietTopics)
	for i := range c.groups {
		zone := zones[(i+i/len(small))%len(zones)] // The groups of one topic are in different zones.
		err = errors.Join(err, g.join(ctx, c.peer, zone, fmt.Sprint("group-", i), small[i%len(small)]))
	}
	if err != nil {
		g.close()
		return nil, err
	}
	return g, nil
}

// join ignores the errors of polls, because the client recovers from most. awaitCommits finds a member that has not.
func (g *companyGroups) join(ctx context.Context, p *peer, zone, group string, t *companyTopic) error {
	member, err := p.zoneClient(zone, kgo.ConsumerGroup(group), kgo.ConsumeTopics(t.name), kgo.Balancers(kgo.RoundRobinBalancer()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	g.topics[group] = t
	g.members = append(g.members, member)
	g.polling.Go(func() {
		for ctx.Err() == nil {
			member.PollFetches(ctx)
		}
	})
	return nil
}

// awaitCommits fails unless each group commits all acknowledged records of its topic. The producers must have ended.
func (g *companyGroups) awaitCommits(ctx context.Context) error {
	for group, t := range g.topics {
		_, ends := t.acknowledged()
		err := localcluster.Eventually(ctx, fmt.Sprintf("%s to commit all of %s", group, t.name), func() (bool, error) {
			committed, err := g.admin.FetchOffsets(ctx, group)
			for partition, end := range ends {
				if offset, _ := committed.Lookup(t.name, int32(partition)); offset.At < end {
					return false, err
				}
			}
			return true, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// close has the members leave at the same time, because each waits for its coordinator.
func (g *companyGroups) close() {
	g.cancel()
	for _, member := range g.members {
		g.polling.Go(member.Close)
	}
	g.polling.Wait()
}
