package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestWorkMovesOnlyToAProcessThatIsSpared(t *testing.T) {
	t.Parallel()
	e := single(t, nil).embedded
	register := func(name string) int32 {
		response, err := e.RegisterNodeBroker(t.Context(),
			&ops.RegisterNodeBrokerRequest{NodeID: name, IncarnationID: name, Endpoints: []string{name + ":9092"}, Transient: true})
		require.NoError(t, err)
		return response.BrokerID
	}
	report := func(r ReportHealthRequest) ReportHealthResponse {
		response, err := e.ReportHealth(t.Context(), &r)
		require.NoError(t, err)
		response.Probe = false
		return *response
	}
	plaintext := []string{ops.ProtocolPlaintext}
	sick := ReportHealthRequest{Name: "a", IsNode: true, BrokerID: register("a"), Listeners: plaintext, HandsOver: true}
	sick.Cause = CauseObjectStore
	require.Equal(t, ReportHealthResponse{Needed: true}, report(sick), "it is alone")
	peer := ReportHealthRequest{Name: "b", IsNode: true, BrokerID: register("b"), Listeners: plaintext}
	require.Zero(t, report(sick), "the peer reports nothing")

	for name, test := range map[string]struct {
		cause, peerCause string
		uploaded         bool
		moves            bool
	}{
		"the peer has uploaded":         {CauseObjectStore, "", true, true},
		"the peer has not uploaded":     {CauseObjectStore, "", false, false},
		"both have lost the store":      {CauseObjectStore, CauseObjectStore, true, false},
		"the peer is stale":             {CauseObjectStore, CauseStaleState, true, false},
		"stale in an outage of a store": {CauseStaleState, CauseObjectStore, false, true},
		"both are stale":                {CauseStaleState, CauseStaleState, true, false},
	} {
		sick.Cause = test.cause
		peer.Cause = test.peerCause
		peer.Uploaded = test.uploaded
		want := ReportHealthResponse{}
		if test.moves {
			want = ReportHealthResponse{HasSuccessor: true, NextLeader: "b"}
		}
		var got ReportHealthResponse
		for range 3 { // a report expires if the machine stalls
			report(peer)
			if got = report(sick); got.HasSuccessor {
				break
			}
		}
		require.Equal(t, want, got, name)
	}

	peer.Cause = ""
	report(peer)
	sick.Listeners = []string{ops.ProtocolPlaintext, "EDGE"}
	response := report(sick)
	require.True(t, response.Needed && !response.HasSuccessor, "the peer lacks a listener")
}

func TestAStarvedProcessProbesOnlyAfterAnotherHasSucceeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var board healthBoard
		starved := &ReportHealthRequest{Starved: true}
		require.False(t, board.shouldProbeLarge(&ReportHealthRequest{}), "all are well")
		require.False(t, board.shouldProbeLarge(starved))
		require.False(t, board.shouldProbeLarge(starved), "all may be starved")
		require.True(t, board.shouldProbeLarge(&ReportHealthRequest{}))
		require.False(t, board.shouldProbeLarge(&ReportHealthRequest{UploadedLarge: true}))
		require.False(t, board.shouldProbeLarge(&ReportHealthRequest{}), "one success is enough")
		require.True(t, board.shouldProbeLarge(starved))
		time.Sleep(uploadedTTL)
		require.False(t, board.shouldProbeLarge(starved))
	})
}

func TestAFailedRequestDoesNotHideASlowStore(t *testing.T) {
	t.Parallel()
	for cause, findings := range map[string]int{CauseObjectStore: 1, CauseObjectStoreSlow: 2} {
		status := ClusterStatusResponse{
			Members:        []MemberStatus{{NodeID: "a", Reachable: true, StoreProblem: "DELETE failed"}, {NodeID: "b", Reachable: true}},
			BrokerProblems: []BrokerProblem{{Name: "a", IsNode: true, Cause: cause}},
		}
		require.Len(t, status.addBrokerProblems(status.storeFindings()), findings, cause)
	}
}

func TestAWithdrawnBrokerIsAStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var board healthBoard
		well := &ReportHealthRequest{BrokerID: 1}
		require.False(t, board.hasStandby(&ReportHealthRequest{Withdrawn: true}))
		require.False(t, board.hasStandby(well), "the other one is stopping")
		require.False(t, board.hasStandby(&ReportHealthRequest{BrokerID: 2, Withdrawn: true}), "it is not its own standby")
		require.True(t, board.hasStandby(well))
		time.Sleep(standbyTTL)
		require.False(t, board.hasStandby(well))
	})
}

func TestOnlyAnUnthrottledProcessSucceedsAThrottledOne(t *testing.T) {
	other := &healthReport{ReportHealthRequest{Cause: CauseObjectStoreThrottled, Uploaded: true}, time.Now()}
	require.True(t, other.canTakeOverFrom(&ReportHealthRequest{Cause: CauseObjectStore}))
	refused := &ReportHealthRequest{Cause: CauseObjectStore, Refused: true}
	require.False(t, other.canTakeOverFrom(refused))
	other.Cause, other.Unthrottled = "", true
	require.True(t, other.canTakeOverFrom(refused))
}
