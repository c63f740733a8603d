package broker

import (
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/clientconn"
	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/link"
	"github.com/cpnode/cpnode/broker/internal/migration"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/internal/redirect"
	"github.com/cpnode/cpnode/broker/internal/share"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/store"
)

// connection is what the handlers remember of one client's connection. The embedded Conn does the reading and writing, and calls
// the methods in dispatch.go. It runs handlers on its reader goroutine, and the functions that they return on its writer
// goroutine. There is no lock here: each field is constant, safe for concurrent use, or used by one of the two goroutines.
type connection struct {
	*clientconn.Conn

	// These are set before the connection is served.
	broker       *Broker
	listener     string       // the name of the listener
	zone         string       // the client's zone, by its subnet or the listener
	local        bool         // it came through Dial, DialAs or DialForTables
	readsTrash   bool         // it came through DialForTables
	delegated    bool         // it came through DialAs
	forwardedFor *link.Client // nil unless the connection is a link from another broker
	// firstMembership is the version of the brokers when the client connected.
	firstMembership uint64
	// releaseAddress stops counting the connection against max.connections.per.ip.
	releaseAddress func()

	// Only the reader uses these.
	mutedUntil   time.Time           // the write path wants the next request not to be read before
	upstream     *migration.Producer // nil until a batch is forwarded to the source of a migration; the writer takes its throttle time
	shares       *share.Connection   // nil before the first request of a share consumer
	transactions transactionNumbers
	reads        connectionReads
	redirects    redirect.Producers
	forwarder    forwarder
	admitted     bool // see resetsNewConnection
	usesLeader   bool // the client has produced or fetched
	sendsOffsets bool // see wakeOffsetSender; true from AddOffsetsToTxn to the end of that transaction
	dismissed    bool // a heartbeat has got NOT_COORDINATOR from a draining broker behind a load balancer
	resynced     bool // the dismissed member has sent SyncGroup since then
	prompted     bool // see promptsMetadata
	// confirmedAt is when awaitCrashes last confirmed that the other brokers were alive.
	confirmedAt time.Time
	// offsetsArrivedAt is when the producer last reached its group's coordinator, as far as this broker knows.
	offsetsArrivedAt time.Time
	// loggedRequests has the API keys that logFirstRequest has logged.
	loggedRequests map[int16]bool

	// Only the writer uses these.
	consumer        *read.Consumer // nil before the first Fetch
	fetchMembership redirect.Cursor
	failedEpoch     *store.ProducerEpoch // see withholdRetries

	// Any goroutine may use these.
	sender          write.Sender
	producers       producerTable
	openedAt        atomic.Pointer[time.Time]
	view            atomic.Pointer[cachedView]
	knownLibrary    atomic.Pointer[clientlib.Library] // nil before ApiVersions
	fetchDue        atomic.Int64                      // when the wait of the present fetch ends, in Unix nanoseconds; 0 without one
	kept            atomic.Bool                       // a draining broker serves the client instead of redirecting it
	awaitsHeartbeat atomic.Bool                       // the client is a group member that only a heartbeat can move
	commits         commitRun                         // see auditOffsets
	awaitLastCommit atomic.Pointer[func()]            // see offsetFetch; nil without a commit since the last one
	awaitsProduce   atomic.Bool                       // the client is a transactional producer that only a Produce request can move
}

// clientAddr returns the client's address, as far as this broker can tell. On a link, that is not the address of the socket's peer.
func (c *connection) clientAddr() string {
	if c.forwardedFor != nil {
		return c.forwardedFor.Addr
	}
	return c.RemoteAddr().String()
}

// isOwn reports whether the client is this process itself, acting for no user.
func (c *connection) isOwn() bool { return c.local && !c.delegated }

// isBalanced reports whether the client finds other brokers at the address at which it has reached this one.
func (c *connection) isBalanced() bool { return !c.local && c.broker.brokers.SharesAddress(c.listener) }

// shareConnection returns the connection's state as a share consumer, which the first call creates.
func (c *connection) shareConnection() *share.Connection {
	if c.shares == nil {
		c.shares = c.broker.holder.NewConnection(c.Ended())
	}
	return c.shares
}

// release frees what the handlers hold for the connection, once its reader and writer have ended.
func (c *connection) release() {
	if c.upstream != nil {
		c.upstream.Close()
	}
	if c.consumer != nil {
		c.consumer.Close()
	}
	if c.shares != nil {
		c.shares.Close()
	}
}

// forwarder holds a client connection's routes and links to coordinators. Only the connection's reader uses it, except for stale.
type forwarder struct {
	routes  map[string]int32 // the coordinator of each group
	version uint64           // of the membership that the routes were found in
	stale   atomic.Bool      // a response has said NOT_COORDINATOR
	links   link.Set
	groups  access.Groups // those with which the links were dialed
	// unreachable is set when no link can be made to a coordinator in service.
	unreachable bool
}

// cachedView is a view with what it was made from.
type cachedView struct {
	*cluster.View
	version  uint64
	clientID string
}
