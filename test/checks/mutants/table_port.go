package main

import "github.com/cpnode/cpnode/test/framework/mutation"

// portMutations are those of what keeps one Kafka client from hurting another, and of Kafka's rules for configs.
var portMutations = []mutation.Row{
	{"port: a group id that is not UTF-8 shares a request", "broker/group/limits.go",
		" && utf8.ValidString(id) }", " }", test("./broker", "TestBadNamesAndMetadataFailNobodyElse")},
	{"port: offset metadata that is not UTF-8 shares a request", "broker/group/commits.go",
		"o.Metadata = validText(o.Metadata)",
		"o.Metadata = o.Metadata",
		test("./broker", "TestControlPlaneAcceptsWhatThePortAccepts|TestBadNames")},
	{"port: each coordinator gives a silent member a whole session", "broker/group/silence.go",
		"m.deadline = m.silentSince.Add(g.term.unheardTimeout(m.session))",
		"m.deadline = now.Add(m.session)", test("./broker/group", "TestSilenceOutlivesCoordinators")},
	{"port: a group that was stored as an outline goes on", "broker/group/state_size.go",
		"o.Rebalancing = true", "o.Rebalancing = false", test("./broker/group", "TestGroupThatDoesNotFit")},
	{"port: a request that is too large is not split", "broker/internal/split/split.go",
		"case n > 1 &&", "case n < 1 &&", test("./broker", "TestWideRequestsAreSplit")},
	{"port: Metadata answers a topic each time it is named", "broker/metadata.go",
		"r.Topics = distinct(r.Topics, topicNamed)", "_ = topicNamed", test("./broker", "TestWhatARequestRepeatsIsAnsweredOnce")},
	{"port: memory is taken for bytes that are announced", "broker/internal/clientconn/frame.go",
		"min(size, max(2*leased, firstStep))", "size", test("./broker/internal/clientconn", "TestMemoryIsTakenAsBytesArrive")},
	{"port: producers take all memory", "broker/internal/memory/memory.go",
		"produce: 6 * eighth", "produce: 8 * eighth", test("./broker/internal/memory", "TestClassesLeaveRoomForEachOther")},
	{"port: a request is decoded whatever it declares", "broker/internal/shape/shape.go",
		"w.size.Elements > MaxElements &&", "w.size.Elements < 0 &&", test("./broker", "TestRequestOfTooManyElementsIsNotDecoded")},
	{"port: the log is not limited", "broker/startup.go",
		"config.Logger = loglimit.Wrap(config.Logger)", "_ = loglimit.Wrap(config.Logger)", test("./broker", "TestClientsCannotFloodTheLog")},
	{"port: a deleted config stays set", "broker/alter_configs.go",
		"(deleted[key] || change.replaces):", "change.replaces:",
		test("./broker", "TestDeletedConfigIsUnset")},
	{"port: one request creates any number of partitions", "broker/create_topics.go",
		"c.created += to - from", "c.created = to - from", test("./broker", "TestOneRequestCreatesALimitedNumberOfPartitions")},
}
