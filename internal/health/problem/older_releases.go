package problem

import "strings"

// phrases are parts of the messages with which releases up to 0.7.0 describe a node's problem. The first match applies. Those releases
// cannot change, so this list must not follow a rewording of today's messages.
var phrases = []struct {
	text string
	code Code
}{
	{"its raft port is unreachable", RaftPortUnreachable},
	{"not kept for it, because the leader had less", CatchUpNoSpace},
	{"not kept for it, because it stored", CatchUpTooSlow},
	{"falls further behind", CatchUpTooSlow},
	{"this is transfer", CatchUpRepeated},
	{"is catching up", CatchingUp},
	{"does not keep up", NodeLagging},
	{"cannot connect to the leader", LeaderUnreachable},
	{"lead: disk_hangs", DiskHung},
	{"raft log hangs", DiskHung},
	{"raft log are slow", DiskSlow},
	{"lead: disk_slow", DiskSlow},
	{"lead: space", DiskLow},
	{"wait for space", DiskFull},
	{"lead: state", StateCorrupt},
	{"owns its object store prefix", PrefixOwned},
	{"object store", WaitingForStore},
	{"not part of a cluster yet", NotJoined},
	{"removal has begun", NodeRemoving},
	{"was removed", NodeRemoved},
}

// FromOlderRelease returns the code for a node's problem that a release up to 0.7.0 has reported. Those releases send only a message.
func FromOlderRelease(message string) Code {
	for _, p := range phrases {
		if strings.Contains(message, p.text) {
			return p.code
		}
	}
	return NodeOther
}

// CannotVerifyCredentials is the message of a node that has no users to check credentials against, for example because its disk is empty.
// The error's code must be NO_LEADER, on which clients of every release try another node. Command lines of all releases therefore
// recognize the error by this message, which must not change.
const CannotVerifyCredentials = "this node is not ready and cannot verify these credentials"
