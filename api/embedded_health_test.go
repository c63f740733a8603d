package api

import (
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestWorkMovesOnlyToAProcessThatIsSpared(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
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
			response.ProbeLarge = false
			return *response
		}
		plaintext := []string{ops.ProtocolPlaintext}
		sick := ReportHealthRequest{Name: "a", IsNode: true, BrokerID: register("a"), Listeners: plaintext, HandsOver: true}
		sick.Cause = CauseObjectStore
		lostFor := outlier.Quick + outlier.SickAfter
		failing := slices.Repeat([]ProbeRound{{AgeMs: lostFor.Milliseconds(), Result: outlier.Failed}}, outlier.RoundsNeeded)
		passing := slices.Repeat([]ProbeRound{{Result: outlier.Passed}}, outlier.RoundsNeeded)
		for _, age := range []time.Duration{0, 0, outlier.SickAfter} {
			passing = append(passing, ProbeRound{AgeMs: age.Milliseconds(), Large: true, Result: outlier.Passed})
		}
		roundsOf := func(cause string, uploaded bool) []ProbeRound {
			switch {
			case cause == CauseObjectStore:
				return failing
			case uploaded:
				return passing
			}
			return nil
		}
		sick.Rounds = failing
		require.Equal(t, ReportHealthResponse{Needed: true}, report(sick), "it is alone")
		peer := ReportHealthRequest{Name: "b", IsNode: true, BrokerID: register("b"), Listeners: plaintext}
		require.Zero(t, report(sick), "the peer reports nothing")
		e.health.firstAt = time.Now().Add(-urgentTTL)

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
			sick.Rounds = roundsOf(test.cause, false)
			peer.Rounds = roundsOf(test.peerCause, test.uploaded)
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
	})
}

func TestANewLeaderFirstHearsFromTheWithdrawnBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var board healthBoard
		isCompleteAfter := func(pause time.Duration) bool {
			time.Sleep(pause)
			_, isComplete := board.add(healthReport{at: time.Now()})
			return isComplete
		}
		require.False(t, isCompleteAfter(0))
		require.True(t, isCompleteAfter(urgentTTL))
		require.False(t, isCompleteAfter(time.Minute), "this is another term")
	})
}

func TestTheObsoleteFlagsOfRelease080AreAccepted(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		r := single(t, nil).post(t, "report-health",
			`{"name":"a","version":1,"uploaded":false,"starved":false,"uploaded_large":false,"refused":false,"unthrottled":false}`)
		require.Equal(t, http.StatusOK, r.status, "%s", r.body)
	})
}

func TestAProcessThatLacksASettingIsNoticed(t *testing.T) {
	t.Parallel()
	oauth := []string{"sasl.oauthbearer.expected.issuer=x"}
	var board healthBoard
	add := func(r ReportHealthRequest) { board.add(healthReport{r, time.Now().Add(time.Hour)}) }
	add(ReportHealthRequest{Name: "lacks both", Version: 1})
	require.Empty(t, board.problems())
	add(ReportHealthRequest{Name: "has both", Version: 1, OAuthSettings: oauth, HasAuditLog: true})
	var titles []string
	for _, p := range board.problems() {
		titles = append(titles, p.finding().Title)
	}
	require.Equal(t, []string{"broker lacks both has other OAuth settings", "broker lacks both has no audit log"}, titles)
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
		time.Sleep(urgentTTL)
		require.False(t, board.hasStandby(well))
	})
}
