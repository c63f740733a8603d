package main

import "github.com/cpnode/cpnode/test/mutation"

// remoteMutations are those of brokers without disks.
var remoteMutations = []mutation.Row{
	{"remote commits to another cluster", "api/pin.go",
		"	if foreign {", "	if foreign && false {", test("./broker", "TestRemoteBrokerNeverCommitsToAnotherCluster")},
	{"remote reads without its own commits", "api/remote_calls.go",
		"max(read.MinIndex, r.floor.Load())", "max(read.MinIndex, 1)", test("./api", "TestStaleReadsOfARemoteWaitForItsCommits")},
	{"remote is fed after its revocation", "api/server_feed.go",
		"if !s.allowed() {", "if !s.allowed() && false {", test("./api", "TestOnlyAdministratorsAreFed")},
	{"remote keeps outdated rules", "access/mirror.go",
		"if l.rules.Version == 0 && !l.revoked {", "if !l.revoked {", test("./broker", "TestRemoteBrokerThatIsCutOffLetsNobodyIn")},
	{"remote misses commits between two feeds", "broker/internal/read/tails.go",
		"if f != nil && f.changed < changes.Index {", "if f != nil && f.changed < changes.Index && f.changed == 1 {", test("./broker", "TestRemoteLeavesAFrozenNode")},
	{"remote consumers each look for themselves", "broker/internal/read/find.go",
		"if r.tails != nil && len(options) > 0 &&", "if r.tails != nil && len(options) > 9 &&", test("./broker", "TestRemoteIdleConsumersCostNoCalls")},
	{"remote brokers of one name evict each other", "ops/register_transient_broker.go",
		"case r.Restarted && slices", "case slices", test("./ops", "TestRegisterTransientBroker")},
}
