package main

import "github.com/cpnode/cpnode/test/framework/mutation"

// remoteMutations are those of brokers without disks.
var remoteMutations = []mutation.Row{
	{"transient broker: commits to another cluster", "api/server_pin.go",
		"	if foreign {", "	if foreign && false {", test("./broker", "TestRemoteBrokerNeverCommitsToAnotherCluster")},
	{"transient broker: reads without its own commits", "api/remote_calls.go",
		"max(read.MinIndex, r.minReadIndex.Load())", "max(read.MinIndex, 1)", test("./api", "TestStaleReadsOfARemoteWaitForItsCommits")},
	{"transient broker: is fed after its revocation", "api/server_feed.go",
		"if !s.allowed() {", "if !s.allowed() && false {", test("./api", "TestOnlyAdministratorsAreFed")},
	{"transient broker: keeps outdated rules", "access/mirror.go",
		"if l.rules.Version == 0 && !l.revoked {", "if !l.revoked {", test("./broker", "TestRemoteBrokerThatIsCutOffLetsNobodyIn")},
	{"transient broker: misses commits between two feeds", "broker/internal/read/tails.go",
		"if f != nil && f.changed < changes.Index {", "if f != nil && f.changed < changes.Index && f.changed == 1 {", test("./broker", "TestRemoteLeavesAFrozenNode")},
	{"transient broker: its consumers each look for themselves", "broker/internal/read/find.go",
		"if r.tails != nil && len(options) > 0 &&", "if r.tails != nil && len(options) > 9 &&", test("./broker", "TestRemoteIdleConsumersCostNoCalls")},
	{"transient broker: evicts its namesake", "ops/brokers_register_transient.go",
		"case r.Restarted && slices", "case slices", test("./ops", "TestRegisterTransientBroker")},
}
