package main

import "github.com/cpnode/cpnode/test/framework/mutation"

const lifelinePackage = "./broker/internal/lifeline"

// lifelineMutations break the fencing of crashed brokers.
var lifelineMutations = []mutation.Row{
	{"lifeline: a refusal counts without a working lifeline", "broker/internal/lifeline/line.go",
		"isRefused && l.hasWorked && l.isWatched", "isRefused && l.isWatched",
		test(lifelinePackage, "TestRejectingFirewallFencesEachBrokerOnce")},
	{"lifeline: silence counts as a crash", "broker/internal/lifeline/line.go",
		"isRefused := errors.Is(err, syscall.ECONNREFUSED)", "isRefused := !errors.Is(err, syscall.EPERM)",
		test(lifelinePackage, "TestSilenceFencesNobody")},
	{"lifeline: a broker behind a firewall fences all others", "broker/internal/lifeline/confirm.go",
		"return !hasOthers || s.pingAll(ctx, firstPong)", "return !hasOthers || !s.pingAll(ctx, firstPong) || hasOthers",
		test(lifelinePackage, "TestBrokerThatReachesNoOtherFencesNobody")},
	{"lifeline: Metadata does not wait for pongs", "broker/internal/lifeline/confirm.go",
		"\ts.pingAll(ctx, everyPong)\n", "",
		test(lifelinePackage, "TestMetadataWaitsForEvidenceThatIsSlowerThanTheClient")},
	{"lifeline: a member is removed while its former coordinator serves it", "broker/group/silence.go",
		"return max(timeout, brokerSession+firstSilence)", "return max(timeout, brokerSession)",
		test("./broker/group", "TestMemberIsNotRemovedWhileTheFormerCoordinatorMayServeIt")},
	{"lifeline: a fenced broker keeps its epoch", "ops/brokers_fence.go",
		"newEpoch: retiresEpoch}", "newEpoch: retiresEpoch && b.Transient}",
		test("./broker", "TestFencedBrokerStopsCoordinatingWithoutSeeingItsFencing")},
}
