package broker

import "time"

const (
	// finishTime is the grace period for requests that are in transit when a broker closes.
	finishTime = 200 * time.Millisecond
	// maxFinishTime bounds how long a connection is read after that, while records with acks=0 arrive or responses are due.
	maxFinishTime = 2 * time.Second
)

// finish stops the connection from reading requests, except those in transit. All that are served get their responses.
// A client that the drain has spared errors must find the connection closed, and not be rejected now.
func (c *connection) finish() {
	c.mu.Lock()
	c.finishBy = time.Now().Add(maxFinishTime)
	if c.isSpared() && !c.isUnacknowledged() {
		c.disconnect()
	}
	c.mu.Unlock()
	c.renewFinishDeadline()
	c.unmute()
}

// isSpared reports whether the broker drains, and serves this client although it is out of service.
func (c *connection) isSpared() bool {
	return c.broker.draining() && (c.kept.Load() || !c.software().isRelocatable())
}

func (c *connection) isUnacknowledged() bool { return c.unacknowledged.Load() }

// renewFinishDeadline does nothing before finish. The connection is read until its responses are sent, because closing a socket
// with unread data resets it, and the client could then lose them.
func (c *connection) renewFinishDeadline() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.finishBy.IsZero() {
		return
	}
	deadline := time.Now().Add(finishTime)
	if c.dueResponses > 0 || deadline.After(c.finishBy) {
		deadline = c.finishBy
	}
	_ = c.conn.SetReadDeadline(deadline)
}

// reset ends a connection with acks=0 as soon as it is no longer read. After an orderly close, the client's next write would
// succeed and be lost. After a reset it fails, and the client sends the records elsewhere.
func (c *connection) reset() {
	Refuse(c.conn)
	c.close()
}

// awaitFinished waits until no more requests are read from the connections that match, at most maxFinishTime.
func (b *Broker) awaitFinished(matches func(*connection) bool) {
	late := time.After(maxFinishTime)
	for _, c := range b.openConnections() {
		if !matches(c) {
			continue
		}
		select {
		case <-c.ended:
		case <-late:
			return
		}
	}
}

func (b *Broker) closeConnections() {
	for _, c := range b.openConnections() {
		c.close()
	}
}
