// Package policy has the properties that every operation of the control plane declares when it is registered, and that package api
// enforces. Each property is a type of its own, so a registration that omits one or swaps two does not compile.
package policy

// Policy says who may call an operation, and how its calls are treated.
type Policy struct {
	Permission Permission
	Audit      Audit
	Retry      Retry
	// SharesReadIndex marks a linearizable read whose frequency grows with the number of a broker's clients. A broker without disks
	// sends only a few of those to the leader at a time. The others share one request for the leader's index.
	SharesReadIndex bool
}

// Read returns the policy of an operation that changes nothing.
func Read(permission Permission) Policy {
	return Policy{Permission: permission, Audit: NotAudited, Retry: Idempotent}
}

// Write returns the policy of an operation that may change something.
func Write(permission Permission, audit Audit, retry Retry) Policy {
	return Policy{Permission: permission, Audit: audit, Retry: retry}
}

// IsComplete reports whether every property is declared.
func (p Policy) IsComplete() bool { return p.Permission != 0 && p.Audit != 0 && p.Retry != 0 }

// Permission is the role that a caller needs. Package api maps it to ACL operations on the cluster.
type Permission uint8

const (
	// Brokers is for operations that name objects, or act on behalf of a broker. A permission on a topic cannot replace it:
	// a user who may commit an object to their own topic can read all of that object, including the records of others.
	Brokers Permission = iota + 1
	// Observers is for operations that show names and numbers, but no record and no object key.
	Observers
	// Operators is for operations that both an administrator and a broker's workers call.
	Operators
	// Administrators is for operations with which a caller could gain every other permission.
	Administrators
)

// Audit says whether the calls of an operation are written to the audit log.
type Audit uint8

const (
	// Audited is for changes that a person makes.
	Audited Audit = iota + 1
	// NotAudited is for reads, and for the routine writes of brokers and workers.
	NotAudited
)

// Retry says whether a client may send an operation again when it does not know the outcome of the first attempt.
type Retry uint8

const (
	// Idempotent means that a second attempt changes nothing that the first did not, even if other writes come in between. The
	// response may differ: a repeated delete-topics counts no logs.
	Idempotent Retry = iota + 1
	// NotIdempotent means that a second attempt may do more than was asked for once, so the caller decides about it.
	NotIdempotent
)
