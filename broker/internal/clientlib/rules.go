package clientlib

// Rule is one thing that a broker does only for the libraries that need it. The reasons are in the files of those libraries.
type Rule int

const (
	// These rules move producers and consumers to other leaders.

	// Redirect sends the client elsewhere with NOT_LEADER_OR_FOLLOWER or a coordinator error, whenever the brokers change. Without it,
	// the client keeps its leaders when a broker joins, and its requests are forwarded to a group that has moved.
	Redirect Rule = iota
	// RedirectInDrain lets a draining broker reject a Produce or Fetch with NOT_LEADER_OR_FOLLOWER, and throttle a producer that it is
	// about to disconnect. Without it, the client is served until it is disconnected.
	RedirectInDrain
	// RepeatRedirects redirects an idempotent producer at intervals, and serves it in between.
	RepeatRedirects
	// ServePlainProducer has a draining broker accept the batches of a producer that is not idempotent until it closes.
	ServePlainProducer
	// NameOneLeader has Metadata give all partitions the same leader, and give a shared address no rack.
	NameOneLeader
	// RenewSharedAddress has each Metadata response give a shared address another rack, while a broker behind it may be draining.
	RenewSharedAddress
	// ListCrashedBroker keeps a crashed broker in the broker list for a moment, in responses about named topics. It leads no partition.
	ListCrashedBroker

	// These rules move the members of groups to other coordinators.

	// DismissAtHeartbeat has a broker that is leaving respond to a heartbeat with NOT_COORDINATOR, although it forwards other requests.
	DismissAtHeartbeat
	// DismissAfterBalancer delays that dismissal at a shared address, until the load balancer has noticed the drain.
	DismissAfterBalancer
	// AwaitHeartbeat has a drain keep the member's connection, and last longer, until the member has been dismissed and has rejoined.
	AwaitHeartbeat
	// FollowGroup forwards the request to its group's coordinator even if this broker knows of no change.
	FollowGroup
	// GuessCoordinator names the coordinator that other brokers would choose, if the control plane cannot be asked.
	GuessCoordinator
	// RejoinAfterFailedCommit responds to an OffsetCommit with REBALANCE_IN_PROGRESS in place of COORDINATOR_NOT_AVAILABLE.
	RejoinAfterFailedCommit
	// WithholdRejoinErrors leaves a response with one of RejoinErrors unsent, if its connection to a shared address is about to close.
	WithholdRejoinErrors

	// These rules are about the connection itself.

	// StayConnected keeps a draining broker from disconnecting the client between two requests.
	StayConnected
	// ServeNewConnection keeps a sick broker at a shared address from resetting a connection at its ApiVersions request.
	ServeNewConnection
	// ReadAhead goes on reading the socket into memory while the write path holds a producer back.
	ReadAhead
	// Pace gives a producer a throttle time that ends shortly before the next object closes.
	Pace

	// These rules are for transactional producers.

	// MoveAtProduce has a draining broker at a shared address disconnect the producer only at a Produce request, which it drops.
	MoveAtProduce
	// PromptMetadata has a draining broker name the transaction's coordinator by an ID that Metadata does not list, once.
	PromptMetadata
	// GuardPurges fails the batches behind a gap or a permanent error for good, checks that a duplicate belongs to the open transaction,
	// and redirects the producer only late in a drain.
	GuardPurges
	// MoveBetweenTransactions disconnects the producer after an EndTxn, if the brokers have changed since it connected.
	MoveBetweenTransactions
	// WakeOffsetSender disconnects a producer that falls silent between AddOffsetsToTxn and the end of its transaction.
	WakeOffsetSender
	// AcceptEmptyAbort lets an abort succeed although no transaction is open.
	AcceptEmptyAbort

	ruleCount
)
