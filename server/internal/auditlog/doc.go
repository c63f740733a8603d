// Package auditlog writes the audit log: one JSON object a line, to a file or to standard output.
//
// A change that has succeeded always gets its own line. All other events cost a client next to nothing, so that one client could
// fill the log and push the changes out of it. Their repetitions are therefore counted, and the rest is limited for each client.
//
// No request waits more than a few milliseconds for the log, or fails because of it. What the log cannot take is counted in it.
package auditlog
