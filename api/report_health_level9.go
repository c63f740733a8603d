package api

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/ops"
)

// Release 0.5.0 reports flags instead of the rounds of a probe, and its leader rejects fields that it does not know. This file translates
// in both directions. The response is the same in both releases.

// atLevel returns the report that any leader at a feature level understands.
func (r *ReportHealthRequest) atLevel(level uint64) *ReportHealthRequest {
	if r.StrandedObjects != nil && level < ops.StrandedObjectsLevel {
		r = new(*r)
		r.StrandedObjects = nil
	}
	if r.GlueSettings != nil && level < ops.TableGlueLevel {
		r = new(*r)
		r.GlueSettings = nil
	}
	if r.Version == 0 || level >= ops.HealthEvidenceLevel {
		return r
	}
	e := r.evidence()
	old := *r
	old.Version = 0
	old.Rounds = nil
	old.StuckMs = 0
	old.HasAuditLog = false
	old.NoConversion = false
	old.Uploaded = e.PassesSmall(outlier.MinProbation)
	old.Unthrottled = old.Uploaded
	old.UploadedLarge = e.PassesLarge(1, outlier.Limit)
	old.Starved = e.IsStuck()
	old.Refused = e.FailsSmall() // so that one lucky PUT does not make a successor
	return &old
}

// handsOver is HandsOver. Release 0.5.0 sets that only once it has failed, and until then says that it is starved.
func (r *ReportHealthRequest) handsOver() bool { return r.HandsOver || r.isStarvedInService() }

func (r *ReportHealthRequest) isStarvedInService() bool {
	return r.Version == 0 && r.Starved && !r.Withdrawn
}

// evidence is that of the report, or the rounds that its flags stand for.
func (r *ReportHealthRequest) evidence() outlier.Evidence {
	if r.Version > 0 {
		return outlier.Evidence{Rounds: r.Rounds, Stuck: time.Duration(r.StuckMs) * time.Millisecond}
	}
	var e outlier.Evidence
	if r.Starved {
		e.Stuck = outlier.Limit
	}
	switch {
	case r.Cause == CauseObjectStore:
		lostFor := outlier.Quick + outlier.SickAfter
		e.Rounds = slices.Repeat([]ProbeRound{{AgeMs: lostFor.Milliseconds(), Result: outlier.Failed}}, outlier.RoundsNeeded)
	case r.Uploaded && r.Unthrottled:
		e.Rounds = slices.Repeat([]ProbeRound{{Result: outlier.Passed}}, outlier.RoundsNeeded)
	}
	if r.UploadedLarge { // the flag lasts for seconds, and does not say when its round began
		earliest := ProbeRound{AgeMs: outlier.SickAfter.Milliseconds(), Large: true, Result: outlier.Passed}
		latest := ProbeRound{Large: true, Result: outlier.Passed}
		e.Rounds = append(e.Rounds, latest, latest, earliest)
	}
	return e
}
