// Package clientconn serves one connection of the Kafka protocol: it reads frames, authenticates the client, decodes requests,
// passes them to a [Handler], and writes the responses in the order of the requests. It knows nothing of topics, groups or
// other brokers.
//
// # The life of a connection
//
// [Conn.Serve] runs two goroutines, which the comments in this package call the reader and the writer.
//
//  1. If the broker has access control, the reader completes the TLS handshake. If the first bytes show that the peer is
//     another broker, the reader passes the socket to Config.AcceptLink and ends.
//  2. The client logs in with SASL, or its first other request settles its identity (login.go). A SASL session may expire,
//     and the client then authenticates again on the same connection (sasl_session.go).
//  3. For each request the reader waits out the throttle time (throttle.go), reads the frame into memory that it leases from
//     the broker's pool (frame.go), decodes it, and calls the handler (request.go). It queues the handler's [Reply] and goes
//     on, so the records of one request may still be uploading when the next is handled.
//  4. The writer waits for each reply in turn, sends the response, and releases the request's memory (response.go).
//  5. Reading ends when the client leaves or violates the protocol, or when the broker ends the connection. Serve returns
//     when the writer has completed all queued replies.
//
// # Ending a connection
//
// The Kafka protocol has no messages that a broker initiates, so closing the connection is the only way to tell an idle client to
// look for another broker. A connection is in one of these states, and only moves down the list (disconnect.go):
//
//	open          Requests are served.
//	disconnected  Requests in progress get their responses, and then the write half is closed. Later requests are dropped
//	              without effect, except for Produce with acks=0. [Conn.Disconnect] and its variants lead here.
//	closed        The socket is closed, and responses in progress are lost. [Conn.Close] leads here.
//
// In addition, [Conn.Finish] sets a deadline for reading when the broker shuts down.
package clientconn
