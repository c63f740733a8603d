// Package access says who a client is and what it may do, alike for HTTP and for Kafka's port.
//
// A port describes a connection as a [Peer]. The node's [Guard] makes an [Identity] of that and of what the client
// shows: nothing, a certificate, a password, a token of the cluster or of an OAuth provider. It then decides on each
// [Right] that a request needs.
//
// Users and ACLs are rows of the state. The guard keeps a copy in memory, so a decision reads no file and needs no
// leader. Its errors are *ops.Error and may be shown to the client: the true reason of a failed login is only logged.
package access
