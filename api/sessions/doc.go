// Package sessions tracks, on the Raft leader, which brokers are alive.
//
// The leader responds to a broker's heartbeat from memory as long as Node.Events shows no change. A broker that sends no heartbeat for
// the session timeout is fenced by a log entry.
//
// A broker serves until one session timeout after it sent its last acknowledged heartbeat, and must not be fenced for silence before then.
// Two rules keep that true when the leader changes:
//
//   - The leader confirms its leadership with a quorum before it acknowledges a heartbeat. So every heartbeat that a leader has
//     acknowledged was sent before its successor was elected, and the successor may count from its own start.
//   - A new leader inherits the session of each unfenced broker. Until the broker's first heartbeat, the leader records the broker's
//     silence in the state ten times per timeout, and the next leader continues from that record. The first heartbeat is acknowledged only
//     after a log entry has cleared the record.
//
// Only time with a leader is counted. A silent broker is therefore fenced however often the leader changes, provided that leaders last a
// tenth of the timeout. A leader records nothing once it has heard from all brokers. Below ops.BrokerSilenceLevel it records nothing at
// all, and each new leader starts every session afresh.
package sessions
