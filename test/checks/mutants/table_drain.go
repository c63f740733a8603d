package main

import "github.com/cpnode/cpnode/test/framework/mutation"

// drainMutations are those of what spares clients errors and losses when brokers join and leave.
var drainMutations = []mutation.Row{
	{"drain: a group that was handed over is not followed", "broker/internal/handover/balancer.go",
		"b.handedOver.add(id)", "_ = id", test("./broker", "TestHandoverFailsNoRequestOfAnUnknownLibrary")},
	{"drain: a commit of kafka-go gets NOT_COORDINATOR", "broker/forward.go",
		" || c.Key() != int16(kmsg.Heartbeat) || ", " || c.Key() == int16(kmsg.JoinGroup) || ",
		test("./broker", "TestDrainMovesKafkaGoByAHeartbeatAlone")},
	{"drain: a stored commit gets NOT_COORDINATOR", "broker/group/commits.go",
		"p.commit.finish(kerr.CoordinatorNotAvailable.Code)", "p.commit.finish(kerr.NotCoordinator.Code)",
		test("./broker", "TestStoredCommitNeverGetsNotCoordinator")},
	{"drain: records with acks=0 stay in the socket", "broker/shutdown.go",
		"b.awaitFinished((*connection).MayProduceWithoutAcks)", "", test("./broker", "TestCloseStoresRecordsWithoutAcksThatArriveLate")},
	{"drain: records with acks=0 are saved only while uploads fail", "broker/internal/write/leave.go",
		"w.moveIfAtRisk(r)", "if w.uploader.window.failingFor() > 0 { w.moveIfAtRisk(r) }",
		test("./broker/internal/write", "TestASickBrokerStoresItsRecordsWithoutAcksInline")},
	{"drain: records with acks=0 wait for the bucket", "broker/internal/write/leave.go",
		"return b.Unacknowledged && ", "return false && ",
		test("./broker/internal/write", "TestRecordsWithoutAcksGoInlineWhileTheBrokerLeaves")},
	{"drain: records with acks=0 stay in slow uploads", "broker/internal/write/review.go",
		"w.moveIfAtRisk(r)", "", test("./broker/internal/write", "TestALeavingBrokerTakesRecordsWithoutAcksOutOfSlowUploads")},
	{"drain: a sick broker drops records with acks=0", "broker/internal/write/leave.go",
		"(b.Unacknowledged || !w.isSuspended)", "!w.isSuspended",
		test("./broker/internal/write", "TestASickBrokerStoresItsRecordsWithoutAcksInline")},
	{"drain: a sick broker rejects records with acks=0", "broker/produce.go",
		" && p.request.Acks != 0:", ":", test("./broker", "TestAWithdrawnBrokerStoresRecordsWithoutAcks")},
	{"records with acks=0 are given up early", "broker/internal/write/window.go",
		" && !u.notResent", "", test("./broker/internal/write", "TestRecordsWithoutAcksWaitForAStoreThatHasRecovered")},
	{"drain: few requests with acks=0 are read ahead", "broker/internal/clientconn/queue.go",
		"return &q.produces, maxProduceRequests", "return &q.produces, maxPipelined",
		test("./broker/internal/clientconn", "TestRecordsWithoutAcksAreReadWhileEarlierOnesWait")},
	{"drain: a request without a response is served", "broker/internal/clientconn/disconnect.go",
		"return c.disconnected.Load() && ", "return false && ", test("./broker", "TestBusyProducerHasAResponseToAllThatIsStored")},
	{"drain: kafkajs gets several leaders", "broker/internal/clientlib/kafkajs.go",
		"hasVersion(request, kmsg.Metadata, kafkajsMetadata)", "false", test("./broker", "TestKafkajsAndPlatformaticGetOneLeader")},
}
