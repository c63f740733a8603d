// Package broker speaks Kafka's protocol to any client, and keeps its records in object
// storage: what the control plane is for, and a place to read how to build a broker on it.
//
// A request comes in by connection.go, and goes by the table in apis.go to its handler:
//
//	login.go     who a client is; rights.go what it may do; users.go and acls.go change both
//	produce.go   checks batches (batch.go, internal/recordbatch) and gives them to the writer
//	writer.go    gathers them in one object at a time, puts it (put.go), and commits it (commit.go)
//	inline.go    sends small ones in their commits instead; ways.go keeps a partition in order over both
//	fetch.go     asks the control plane where records lie, and reads them there (reader.go)
//	offsets.go   offsets by time
//	metadata.go  brokers and topics; topics.go creates and deletes them, configs.go and admin.go
//	             change them, describe.go tells more of them
//	catalogue.go what the control plane says of topics, in memory
//	members.go   which brokers there are, and whether this one is in service
//	endpoints.go where clients find them, with TLS and without
//	groups.go    consumer groups, which package group coordinates; group_offsets.go how far they are
//
// Every broker takes and serves every partition; leaders (leaders.go) only spread clients.
package broker
