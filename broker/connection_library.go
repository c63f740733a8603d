package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
)

// Handlers never name a client library. They ask whether a request or a connection needs one of the rules of package clientlib, where
// each library's file says why it does.

// needs reports whether the client's library needs a rule for this request.
func (c *call) needs(rule clientlib.Rule) bool {
	return c.conn.library().For(c.clientID).Needs(rule, c.Request)
}

// needs reports whether the client's library needs a rule whatever it sends.
func (c *connection) needs(rule clientlib.Rule) bool { return c.library().Needs(rule, nil) }

// library returns what is known of the client's library.
func (c *connection) library() clientlib.Library {
	if known := c.knownLibrary.Load(); known != nil {
		return *known
	}
	return clientlib.Library{}
}

// recognizeLibrary precedes each request. It learns which library the client uses, and notes the rules that outlast the request.
func (c *connection) recognizeLibrary(request kmsg.Request) {
	library := c.library()
	if library.Refine(request) {
		c.knownLibrary.Store(new(library))
	}
	if c.forwardedFor == nil && library.Needs(clientlib.AwaitHeartbeat, request) {
		c.awaitsHeartbeat.Store(true)
	}
	if library.Needs(clientlib.MoveAtProduce, request) {
		c.awaitsProduce.Store(true)
	}
}
