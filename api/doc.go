// Package api gives the operations of a node to those who use them: in process
// ([Embedded]), over HTTP ([Server], and [Client] on the other side), and to the
// other nodes of the cluster, which forward what only the leader may answer.
//
// [ControlPlane] is the one interface of all of them: a method an operation. Its
// errors are *ops.Error, to be told apart by code:
//
//	errors.Is(err, &ops.Error{Code: ops.ObjectKeyFenced})
//
// except that a call whose context ended before anything was done answers that
// context's error. What happened to single items is in the answers.
//
// Requests are strict and answers are tolerant, on every way in: see package wire.
//
// # Files
//
// The package has four parts. They share the unexported table of operations and its encodings, so each is a prefix
// of file names and not a package. Each part calls only those below it, and a Client reaches a Server over HTTP.
//
//	remote*.go    [Remote]: the control plane of a broker without a disk, over a Client and a feed of changes
//	client*.go    [Client]: retries, the choice of a node, TLS, streams, coalesced commits
//	server*.go    [Server]: routes, logins, watches, the web UI; [BrokerServer] for a broker without a disk
//	embedded*.go  [Embedded]: validation, authorization, forwarding to the leader, and the call into the node
//
// The other files are shared:
//
//	operations.go     [ControlPlane], [Admin] and a method for each operation; generated
//	verbs.go          the table of operations, by their names on the wire
//	calls.go          the options of a call
//	permissions.go    the permissions that each operation needs
//	op_*.go           operations that package ops does not have: request, response and handler
//	feed_frame.go     the frames between a Server and a Remote
//	forward_frame.go  the frames of a call that a follower forwards
//	pin.go            what ties the calls of a Remote to one cluster, and bounds their delay
//	openapi.go        the OpenAPI document
package api
