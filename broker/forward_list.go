package broker

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
)

const (
	// listsStates is the version of ListGroups from which on it has the states of groups, which only their coordinators know.
	listsStates = 4
	// listPeersTimeout bounds the wait for all other brokers together.
	listPeersTimeout = 5 * time.Second
)

// listGroupsOfAddress lists the groups of all brokers behind this one's address, since clients ask each address once. Those of
// a broker that does not respond are listed as they are stored: Stable or Empty.
func (b *Broker) listGroupsOfAddress(ctx context.Context, c *call, r *kmsg.ListGroupsRequest) *kmsg.ListGroupsResponse {
	if c.conn.forwardedFor != nil { // the broker that asks lists the groups without a coordinator
		return b.groups.List(ctx, r, func(int32, int64) bool { return true })
	}
	view := b.viewOf(ctx, c)
	self, _ := b.brokers.Self()
	peers, cancel := context.WithTimeout(ctx, listPeersTimeout)
	defer cancel()
	var theirs []kmsg.ListGroupsResponseGroup
	responded := map[int32]bool{}
	for i := range view.All {
		if to := &view.All[i]; r.Version >= listsStates && to.ID != self && view.SameAddress(self, to.ID) && peers.Err() == nil {
			groups, err := b.listGroupsAt(peers, c, to)
			theirs = append(theirs, groups...)
			responded[to.ID] = err == nil
		}
	}
	response := b.groups.List(ctx, r, func(id int32, epoch int64) bool {
		return responded[id] || (b.brokers.Alive(id, epoch) && !view.SameAddress(self, id))
	})
	if response.ErrorCode == 0 {
		response.Groups = append(response.Groups, theirs...)
	}
	return response
}

func (b *Broker) listGroupsAt(ctx context.Context, c *call, to *cluster.Broker) ([]kmsg.ListGroupsResponseGroup, error) {
	l, err := b.linkTo(ctx, c, to)
	if err != nil {
		b.warnOfForwarding(to, err)
		return nil, err
	}
	b.metrics.forwarded.Inc()
	response, err := c.sendOver(ctx, l, l.IsPeerAlive)
	if err = errors.Join(err, ctx.Err()); err != nil { // the end of ctx closes the link
		b.warnOfForwarding(to, err)
		c.conn.forwarder.links.Drop(to.ID)
		return nil, err
	}
	listed := response.(*kmsg.ListGroupsResponse)
	return listed.Groups, kerr.ErrorForCode(listed.ErrorCode)
}
