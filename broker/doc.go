// Package broker speaks Kafka's protocol to any client, and keeps its records in object
// storage: what the control plane is for, and a place to read how to build a broker on it.
//
// Package internal/clientconn reads a request and authenticates its client. dispatch.go takes it from there, and the table in
// apis.go gives its handler, its permissions, and how it is forwarded. Most handlers are in a file that has the name of their
// request. The other files of this package are:
//
//	broker.go, startup.go, shutdown.go   the Broker and its parts
//	listeners.go, dial.go                the opening of connections
//	connection*.go, call.go              what handlers know of one connection, and of one request
//	permissions.go, audit.go             authorization and the audit log
//	forward*.go                          which requests go to another broker, and when
//	drain.go, disconnect*.go             moving clients to other brokers
//	plane*.go, migration.go              the interfaces to the control plane and to migrations
//
// The handlers are thin. The work is done in these packages, none of which knows the Broker:
//
//	internal/clientconn  one client's connection: frames, logins, throttling, disconnections
//	internal/clientlib   which library a client uses, and which rules that needs
//	internal/redirect    moves producers and consumers to new leaders
//	internal/link        the links over which brokers forward requests
//	internal/write       buffers record batches, uploads them as objects and commits them
//	internal/read        fetch sessions, wake-ups, the cache of objects, lookups by time
//	internal/share       the locks and acknowledgements of share groups
//	internal/cluster     live brokers, the topic cache, leaders
//	internal/memory      the memory of requests; internal/shape measures one before it is decoded
//	internal/migration   topics and groups that are being migrated from another Kafka cluster
//	internal/handover    moves groups to brokers that join, and adopts orphaned ones
//	group                the group coordinator
//	merge                merging, flushing of inline records, and compaction, in the background
//
// Every broker accepts and serves every partition; leaders only spread clients.
package broker
