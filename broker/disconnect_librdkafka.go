package broker

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/redirect"
)

// When brokers come and go, a coordinator disconnects a transactional producer of librdkafka for two reasons. It does so seldom,
// because the library doubles its wait with each connection that was short.

const (
	// backoffResetAfter is a little more than the default of reconnect.backoff.max.ms. After a connection of that age it does not wait.
	backoffResetAfter = 11 * time.Second
	// coordinatorCacheAge is a little more than librdkafka remembers a coordinator by default.
	coordinatorCacheAge = 20 * time.Minute
	// maxOffsetSenders bounds the producers that a broker remembers.
	maxOffsetSenders = 10_000
)

// promptLibrdkafka follows each request.
func (c *connection) promptLibrdkafka(request kmsg.Request) {
	if !c.library().IsLibrdkafka() {
		return
	}
	switch request.(type) {
	case *kmsg.InitProducerIDRequest:
		c.sendsOffsets = false
	case *kmsg.EndTxnRequest:
		c.sendsOffsets = false
		c.moveBetweenTransactions()
	}
	if c.sendsOffsets {
		c.wakeOffsetSender()
	}
}

// expectOffsets follows an AddOffsetsToTxn that has succeeded.
func (c *connection) expectOffsets(producerID int64) {
	c.sendsOffsets = true
	if c.library().IsLibrdkafka() {
		c.offsetsArrivedAt = c.broker.offsetSenders.begin(producerID)
	}
}

// moveBetweenTransactions takes the place of redirects: see produce_purges.go. The disconnection makes the library ask for metadata
// while no batch is in flight. A broker that has joined can wait for that, but one that drains cannot.
func (c *connection) moveBetweenTransactions() {
	now := c.broker.brokers.Membership()
	if now.Version == c.firstMembership || time.Since(now.Since) < redirect.SettleTime || c.isBalanced() {
		return
	}
	if age := time.Since(*c.openedAt.Load()); age >= backoffResetAfter || now.AnyLeftWithin(age) {
		c.Disconnect()
	}
}

// wakeOffsetSender ends a hang. After AddOffsetsToTxn, librdkafka waits for a connection to the group's coordinator that it
// remembers, for ever if that broker has left. It looks for the present one only when any of its connections changes state.
// Its offsets go to another broker, so only the end of the transaction shows that it has gone on.
func (c *connection) wakeOffsetSender() {
	wait := backoffResetAfter // it is probably just slow, unless its coordinator has crashed
	changedAt := c.broker.brokers.Membership().Since
	if time.Since(changedAt) < coordinatorCacheAge && c.offsetsArrivedAt.Before(changedAt) {
		wait = idleDisconnectAfter
	}
	c.DisconnectUnlessUsed(wait)
}

// offsetSenders remembers when producers last reached their group's coordinator. That must outlast their connections.
type offsetSenders struct {
	mu   sync.Mutex
	byID map[int64]offsetSender
}

type offsetSender struct {
	open      time.Time // when the open transaction added offsets
	committed time.Time // likewise for the last one that was committed with offsets
}

// begin returns when the producer added the last offsets that are known to have arrived, or the zero time.
func (o *offsetSenders) begin(producerID int64) time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byID == nil {
		o.byID = map[int64]offsetSender{}
	}
	sender, isKnown := o.byID[producerID]
	if !isKnown && len(o.byID) >= maxOffsetSenders {
		o.forgetAny()
	}
	sender.open = time.Now()
	o.byID[producerID] = sender
	return sender.committed
}

// forgetAny makes room for one producer. The one that is forgotten may be disconnected once without need.
func (o *offsetSenders) forgetAny() {
	for id := range o.byID {
		delete(o.byID, id)
		return
	}
}

func (o *offsetSenders) end(producerID int64, commits bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	sender := o.byID[producerID]
	if sender.open.IsZero() {
		return
	}
	if commits {
		sender.committed = sender.open
	}
	o.byID[producerID] = offsetSender{committed: sender.committed}
}
