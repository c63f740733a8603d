package main

import "github.com/cpnode/cpnode/test/framework/mutation"

// accessMutations are those of users and rights.
var accessMutations = []mutation.Row{
	{"denial ignored", "access/rules.go",
		"if list[i].Permission == ops.Deny {", "if list[i].Permission == ops.Deny && i < 0 {", test("./access", "TestDecisionsAreKafkas")},
	{"deleted user stays connected", "broker/internal/clientconn/login.go",
		"return l.Guard.Check(user) == nil", "return true", test("./broker", "TestConnectionsEndWithTheirUser")},
	{"forwarded request made in the node's name", "api/forward_frame.go",
		"dst = appendCaller(dst, c.identity)",
		"dst = appendCaller(dst, &access.Identity{Kind: access.Node})", test("./api", "TestAccessInACluster")},
	{"topic fetched by its id without a right", "broker/topic_lookup.go",
		"t != nil && !c.mayTopic(t.TopicName) {", "t != nil && !c.mayTopic(t.TopicName) && partition < 0 {",
		test("./broker", "TestEveryRequestNeedsTheRightsThatKafkaAsksFor")},
	{"records delivered after their right was taken", "broker/internal/read/fetch.go",
		"if !f.mayRead(p.topic) {", "if !f.mayRead(p.topic) && sent < 0 {",
		test("./broker", "TestFetchDeliversNothingAfterItsRightWasTaken")},
}
