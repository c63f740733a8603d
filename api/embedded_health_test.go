package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// The reports are those of release 0.5.0.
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
			peer.Uploaded = test.uploaded
			peer.Unthrottled = test.uploaded
			peer.UploadedLarge = test.uploaded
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

func TestBelowLevel10AReportHasOnlyTheFieldsOfRelease050(t *testing.T) {
	t.Parallel()
	passed := ProbeRound{Result: outlier.Passed}
	large := ProbeRound{Large: true, Result: outlier.Passed}
	r := &ReportHealthRequest{Name: "a", Version: 1, HasAuditLog: true, StuckMs: 1, Rounds: []ProbeRound{passed, large, passed, passed}}
	require.Same(t, r, r.atLevel(ops.HealthEvidenceLevel))
	old := r.atLevel(ops.HealthLevel)
	require.Equal(t, &ReportHealthRequest{Name: "a", Uploaded: true, Unthrottled: true, UploadedLarge: true}, old)
	encoded, err := wire.Append(wire.JSON, nil, old)
	require.NoError(t, err)
	require.NotRegexp(t, "version|rounds|stuck_ms|has_audit_log", string(encoded))

	r.Rounds = r.Rounds[:2]
	require.False(t, r.atLevel(ops.HealthLevel).Uploaded, "one round may be luck")
}

func TestAStarvedBrokerOfRelease050IsComparedWithTheOthers(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		e := single(t, nil).embedded
		probesLarge := func(r ReportHealthRequest) bool {
			response, err := e.ReportHealth(t.Context(), &r)
			require.NoError(t, err)
			return response.ProbeLarge
		}
		starved := ReportHealthRequest{Name: "old", Starved: true}
		require.False(t, probesLarge(starved), "all may be starved")
		peer := ReportHealthRequest{Name: "new", Version: 1, Rounds: []ProbeRound{{Result: outlier.Passed}}}
		require.Eventually(t, func() bool { return !probesLarge(starved) && probesLarge(peer) }, time.Minute, time.Millisecond)
		peer.Rounds = append(peer.Rounds, ProbeRound{Large: true, Result: outlier.Passed})
		require.Eventually(t, func() bool { return probesLarge(peer) && probesLarge(starved) }, time.Minute, time.Millisecond)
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
	add(ReportHealthRequest{Name: "release 0.5.0", OAuthSettings: oauth})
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
