// Package sessions tracks, on the Raft leader, which brokers are alive.
//
// The leader responds to a broker's heartbeat from memory as long as Node.Events shows no change. A heartbeat
// reaches the Raft log only when it unfences the broker. A broker that sends no heartbeat for the session timeout is fenced
// by a log entry.
//
// A new leader does not know when the last heartbeats arrived, so it starts every session afresh. A deposed leader that has
// not noticed yet may respond to one more heartbeat, but it cannot fence a broker, because that needs a committed entry.
package sessions
