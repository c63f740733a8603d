// Package peer implements the identities of nodes and the connections between them.
//
// A node has a name, and its data directory has an instance ID that never changes. [ServerID] combines the two. A
// [Network] is one node's raft port. It accepts and dials connections, each of one [Kind], and authenticates the other
// side as [Security] requires. A [Transport] carries raft's RPCs. [Asker] and [ServeTerms] carry the term requests of
// linearizable reads. A [Pool] keeps connections for requests that are forwarded to the leader.
//
// The package knows nothing about membership. Its user decides who may connect, through Options.Judge.
package peer
