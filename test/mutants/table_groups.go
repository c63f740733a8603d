package main

import "github.com/cpnode/cpnode/test/mutation"

// groupMutations are those of consumer groups and of the brokers that nodes are.
var groupMutations = []mutation.Row{
	{"commit of an old coordinator", "ops/groups.go",
		"if err != nil || !ok || g.Epoch != epoch {", "if err != nil || !ok || g.Epoch < epoch {",
		test("./ops", "TestCommitOffsets$")},
	{"late commit undoes a later one", "ops/commit_offsets.go",
		"row.GroupEpoch != c.GroupEpoch || row.Sequence < c.Sequence, err",
		"row.GroupEpoch != c.GroupEpoch || row.Sequence != c.Sequence, err", test("./ops", "TestCommitOffsets$")},
	{"group taken from a live coordinator", "ops/claim_groups.go",
		"err != nil || code == None {", "err != nil || code == None && g.BrokerID == c.BrokerID {",
		test("./ops", "TestClaimGroups")},
	{"group taken by a broker that is fenced", "ops/groups.go",
		"if err == nil && code == None && b.Fenced {", "if err == nil && code == None && b.Fenced && id < 0 {",
		test("./ops", "TestClaimGroups")},
	{"number of a node's broker given twice", "ops/register_node_broker.go",
		"above = max(above, int64(other)+1)", "above = max(above, int64(other))",
		test("./ops", "TestRegisterNodeBroker")},
	{"node gets another number each time", "ops/register_node_broker.go",
		"if row.NodeID == nodeID &&", "if row.NodeID == nodeID && !row.Fenced &&",
		test("./ops", "TestRegisterNodeBroker")},
	{"node's broker elected", "store/switch_entities.go",
		`return !b.Fenced && b.NodeID == ""`, "return !b.Fenced", test("./ops", "TestNodeBrokersKeepNoReplicas")},
	{"offsets expire that were committed since", "ops/expire_offsets.go",
		"groupExpired(g, emptyBefore) && o.CommittedAt < emptyBefore)", "groupExpired(g, emptyBefore))",
		test("./ops", "TestExpireOffsets$")},
	{"producer begins anew over its state", "ops/commit_plan.go",
		"(pr.known && !part.restoredSince(s) || !b.BeginsProducer)", "!b.BeginsProducer", test("./ops", "TestBeginsProducer")},
}
