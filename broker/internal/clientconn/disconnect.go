package clientconn

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/net/connlimit"
)

// Disconnect ends the connection between two requests. Those that have arrived get their responses, and later ones are dropped,
// so a client that repeats the requests without a response duplicates nothing. Only the write half is closed, so that records with
// acks=0 in transit are still stored. It does nothing while the client may be logging in.
func (c *Conn) Disconnect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disconnectLocked()
}

// DisconnectIfHarmless disconnects, unless the handler says that the client stays connected.
func (c *Conn) DisconnectIfHarmless() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.staysConnectedLocked() {
		c.disconnectLocked()
	}
}

// DisconnectAfterResponse disconnects as soon as a response leaves no request in progress, unless the handler says now that the
// client stays connected. A client that waits for its responses is least likely to send just then.
func (c *Conn) DisconnectAfterResponse() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endsWhenIdle = !c.staysConnectedLocked()
}

// DisconnectUnlessUsed disconnects once the connection has been idle for a time, unless another request arrives first, or the
// handler then says that the client stays connected. It replaces an earlier call. The time counts from the last response, because
// a client that has waited long for one, as for JoinGroup, sends its next request right afterwards.
func (c *Conn) DisconnectUnlessUsed(within time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.idleTimer != nil {
		c.idleTimer.Stop()
	}
	requests := c.requests
	c.idleTimer = time.AfterFunc(within, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		switch {
		case c.requests != requests || c.hasEnded() || c.staysConnectedLocked():
		case c.inProgress > 0:
			c.idleTimer.Reset(within)
		case time.Since(c.idleSince) < within:
			c.idleTimer.Reset(within - time.Since(c.idleSince))
		default:
			c.disconnectLocked()
		}
	})
}

// IsDisconnecting reports whether the connection is disconnected, or will be after its responses.
func (c *Conn) IsDisconnecting() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.disconnected.Load() || c.endsWhenIdle
}

func (c *Conn) disconnectLocked() {
	if c.mayBeLoggingInLocked() { // kafkajs does not retry a login that is cut off
		c.endsWhenIdle = false
		return
	}
	if c.disconnected.Swap(true) {
		return
	}
	// Every request that was not dropped is counted in inProgress, because the reader counts a request before it checks the
	// flag. So the write half stays open until each request that has had an effect has its response.
	c.dueResponses = c.inProgress
	if c.dueResponses == 0 {
		go c.closeWrite() // closing a TLS connection may block
	}
}

func (c *Conn) staysConnectedLocked() bool {
	return c.handler.StaysConnected() || c.mayBeLoggingInLocked()
}

// mayBeLoggingInLocked reports whether the client has begun a login, or has a request in progress that may be the SASL handshake.
func (c *Conn) mayBeLoggingInLocked() bool {
	return c.login.Guard != nil && c.login.user.Load() == nil && (c.login.begun.Load() || c.inProgress > 0)
}

// closeWrite closes the write half of the socket, or the whole socket if it has no halves.
func (c *Conn) closeWrite() {
	half, ok := connlimit.Bare(c.socket).(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		c.Close()
	}
	c.renewFinishDeadline()
}

// drops reports whether a request has arrived too late to be served.
func (c *Conn) drops(request kmsg.Request) bool {
	return c.disconnected.Load() && !lacksResponse(request)
}

func (c *Conn) hasEnded() bool {
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

const (
	// finishTime is the grace period for requests that are in transit when a broker closes.
	finishTime = 200 * time.Millisecond
	// MaxFinishTime bounds how long a connection is read after Finish, while records with acks=0 arrive or responses are due.
	MaxFinishTime = 2 * time.Second
)

// Finish ends the reader after a grace period for the requests in transit, and ends all pauses of the connection. Every request
// that is served gets its response. With disconnect, the requests in transit are dropped as after Disconnect.
func (c *Conn) Finish(disconnect bool) {
	c.mu.Lock()
	c.finishBy = time.Now().Add(MaxFinishTime)
	if disconnect {
		c.disconnectLocked()
	}
	c.mu.Unlock()
	c.renewFinishDeadline()
	c.unmute()
}

// disconnectIfFinishing disconnects a producer whose first request with acks=0 arrives after Finish. The producer would otherwise keep
// sending until MaxFinishTime, and lose the records that are in transit then.
func (c *Conn) disconnectIfFinishing() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.finishBy.IsZero() && !c.staysConnectedLocked() {
		c.disconnectLocked()
	}
}

// renewFinishDeadline starts the grace period anew. It does nothing before Finish. A disconnected connection is read until its
// responses are sent, because closing a socket with unread data resets it, and the client could then lose them.
func (c *Conn) renewFinishDeadline() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.finishBy.IsZero() {
		return
	}
	deadline := time.Now().Add(finishTime)
	if c.dueResponses > 0 || deadline.After(c.finishBy) {
		deadline = c.finishBy
	}
	_ = c.socket.SetReadDeadline(deadline)
}
