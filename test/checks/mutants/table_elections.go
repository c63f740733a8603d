package main

import "github.com/cpnode/cpnode/test/framework/mutation"

const (
	earlyElectionFile = "raftnode/early_election.go"
	silenceFile       = "api/sessions/silence.go"
)

// electionMutations are those of early elections, and of the broker sessions that a new leader inherits.
var electionMutations = []mutation.Row{
	{"election: two candidacies in one term, by one voter", earlyElectionFile,
		"isFirstCandidacy := e.stoodAfter != crashed.term && e.isDisconnectedFrom(crashed)", "isFirstCandidacy := true",
		test("./raftnode", "TestVoterEitherStandsOrDefers")},
	{"election: two candidacies in one term, by two voters", earlyElectionFile,
		" || (isWitness && isBetter):\n\t\treturn crashVoteVeto\n\tcase isBetter:\n\t\treturn \"\"\n\t}",
		":\n\t\treturn crashVoteVeto\n\tcase isWitness || (isBetter && leader.id == ``):\n\t\treturn crashVoteGranted\n\t}",
		test("./raftnode", "TestLateWitnessCausesNoSecondCandidacy")},
	{"election: a late witness does not defer to a better candidate", earlyElectionFile,
		"time.Now().Add(deferToRivalFor)", "time.Now().Add(-deferToRivalFor)", test("./raftnode", "TestVoterEitherStandsOrDefers")},
	{"election: a minority starts an early election", earlyElectionFile,
		"granted > len(all)/2", "granted >= len(all)/2", test("./raftnode", "TestFalseEvidenceOnAMinorityChangesNoTerm")},
	{"election: a lagging voter stands", earlyElectionFile,
		"cmp.Compare(r.LastIndex, other.LastIndex), ", "", test("./raftnode", "TestLaggingWitnessDoesNotStand")},
	{"election: closed connections alone are evidence", "raftnode/leader_crash.go",
		"if e.hasCrashed(ctx, leader) {", "if e.isDisconnectedFrom(leader) {", test("./raftnode", "TestResetConnectionsAreNoEvidence")},
	{"election: a restarted leader is no evidence", "raftnode/leader_crash.go",
		"return report.Term == leader.term", "return false", test("./raftnode", "TestRestartedLeaderIsReplacedEarly")},
	{"election: a new leader restarts all sessions", silenceFile,
		"time.Duration(b.Silence.Ms)", "time.Duration(0)", test("./api/sessions", "TestSilentBrokerIsFencedAlthoughLeadersChange")},
	{"election: a heartbeat leaves an earlier leader's record of silence", silenceFile,
		"mustClear || b.Silence.Ms > 0", "mustClear || b.Silence.Ms < 0", test("./api/sessions", "TestHeartbeatClearsTheRecordedSilence")},
	{"election: a delayed record of silence undoes a heartbeat", silenceFile,
		"s.markedSilent[id] = true", "s.markedSilent[id] = false", test("./api/sessions", "TestDelayedRecordDoesNotUndoAHeartbeat")},
	{"election: a deposed leader acknowledges a heartbeat", "api/sessions/sessions.go",
		"s.node.ConfirmLeadership(ctx) == nil", "s.node.Leading()", test("./api/sessions", "TestDeposedLeaderAcknowledgesNoHeartbeat")},
}
