package broker

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/broker/internal/redirect"
)

// When brokers come and go, a coordinator disconnects some transactional producers, to move them or to end a hang. It does so seldom,
// because such a producer waits longer after each connection that was short.

// maxOffsetSenders bounds the producers that a broker remembers.
const maxOffsetSenders = 10_000

// watchTransaction follows each request.
func (c *connection) watchTransaction(request kmsg.Request) {
	switch request.(type) {
	case *kmsg.InitProducerIDRequest:
		c.sendsOffsets = false
	case *kmsg.EndTxnRequest:
		c.sendsOffsets = false
		if c.needs(clientlib.MoveBetweenTransactions) {
			c.moveBetweenTransactions()
		}
	}
	if c.sendsOffsets {
		c.wakeOffsetSender()
	}
}

// expectOffsets follows an AddOffsetsToTxn that has succeeded.
func (c *connection) expectOffsets(producerID int64) {
	if c.needs(clientlib.WakeOffsetSender) {
		c.sendsOffsets = true
		c.offsetsArrivedAt = c.broker.offsetSenders.begin(producerID)
	}
}

// moveBetweenTransactions takes the place of redirects. The disconnection makes the producer ask for metadata while no batch is in
// flight. A broker that has joined can wait for that, but one that drains cannot.
func (c *connection) moveBetweenTransactions() {
	now := c.broker.brokers.Membership()
	if now.Version == c.firstMembership || time.Since(now.Since) < redirect.SettleTime || c.isBalanced() {
		return
	}
	if age := time.Since(*c.openedAt.Load()); age >= clientlib.BackoffResetAfter || now.AnyLeftWithin(age) {
		c.Disconnect()
	}
}

// wakeOffsetSender disconnects a producer that may be waiting for a group's coordinator that has left. Its offsets go to another
// broker, so only the end of the transaction shows that it has gone on.
func (c *connection) wakeOffsetSender() {
	wait := clientlib.BackoffResetAfter // it is probably just slow, unless its coordinator has crashed
	changedAt := c.broker.brokers.Membership().Since
	if time.Since(changedAt) < clientlib.CoordinatorCacheAge && c.offsetsArrivedAt.Before(changedAt) {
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
