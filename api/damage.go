package api

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/store"
)

// Damage is a missing or corrupt object, or file of a table, that a state refers to.
type Damage struct {
	ObjectKey  string        `json:"object_key" doc:"The key of a table file begins with cpnode-archive/tables/, wherever it is stored."`
	Kind       string        `json:"kind" doc:"missing, wrong_size, unreadable or damaged."`
	Problem    string        `json:"problem" doc:"Completes a sentence that begins with the key."`
	Table      string        `json:"table,omitzero" doc:"The table that the file belongs to."`
	Records    []RecordRange `json:"records,omitzero" doc:"The first of the records that cannot be read."`
	MoreRanges int64         `json:"more_ranges,omitzero" doc:"How many ranges records omits."`
	Cause      string        `json:"cause,omitzero" doc:"Why an unreadable object cannot be read, such as archived or interrupted."`
	Obstacle   string        `json:"obstacle,omitzero" doc:"Why the last attempt to repair the object failed."`
}

// RecordRange is some consecutive offsets of a partition.
type RecordRange struct {
	TopicID     store.TopicID `json:"topic_id"`
	TopicName   string        `json:"topic_name"`
	Partition   int32         `json:"partition"`
	FirstOffset int64         `json:"first_offset"`
	LastOffset  int64         `json:"last_offset"`
}

func (r RecordRange) String() string {
	return fmt.Sprintf("topic %s, partition %d, offsets %d to %d", r.TopicName, r.Partition, r.FirstOffset, r.LastOffset)
}

// String returns one sentence, with the first few records.
func (d Damage) String() string {
	if affected := d.Affected(); affected != "" {
		return fmt.Sprintf("%s %s (%s)", d.ObjectKey, d.Problem, affected)
	}
	return d.ObjectKey + " " + d.Problem
}

// Affected describes the table, or the first few records, that cannot be read. It is empty if they are unknown.
func (d Damage) Affected() string {
	const maxRanges = 3
	var parts []string
	if d.Table != "" {
		parts = append(parts, "table "+d.Table)
	}
	for _, r := range d.Records[:min(len(d.Records), maxRanges)] {
		parts = append(parts, r.String())
	}
	if more := int64(max(len(d.Records)-maxRanges, 0)) + d.MoreRanges; more > 0 {
		parts = append(parts, "and "+words.Counted(more, "more range"))
	}
	return strings.Join(parts, "; ")
}

// ObjectsStatus is the cluster's list of missing and corrupt objects, and the state of automatic repair.
type ObjectsStatus struct {
	Lost        []Damage       `json:"lost,omitzero" doc:"Up to 100 objects and table files that are missing, corrupt or unreadable."`
	HasMore     bool           `json:"has_more,omitzero" doc:"The list has overflowed, and other objects remain to be checked."`
	HasCopy     bool           `json:"has_copy,omitzero" doc:"The leader has a mirror's copy, from which it repairs these objects."`
	CopyProblem string         `json:"copy_problem,omitzero" doc:"Why the mirror's copy cannot be used."`
	Repairs     []ObjectRepair `json:"repairs,omitzero" doc:"The last ten automatic repairs of the past week, the newest first."`
}

// ObjectRepair is an object that the leader has repaired from a mirror's copy.
type ObjectRepair struct {
	RepairedAt int64  `json:"repaired_at" doc:"Unix ms."`
	Damage     Damage `json:"damage" doc:"What was wrong with the object."`
}

// shownObjects is the number of objects that a finding describes.
const shownObjects = 3

func (s *ObjectsStatus) findings() (found []Finding) {
	if len(s.Lost) > 0 {
		found = append(found, s.lostFinding())
	} else if s.HasMore {
		found = append(found, newFinding(problem.ObjectsLost, "some objects",
			"The list of lost objects has overflowed, and the leader is still checking the objects that did not fit"))
	}
	if s.CopyProblem != "" {
		found = append(found, newFinding(problem.RepairCopyUnusable, "", s.CopyProblem))
	}
	if len(s.Repairs) > 0 {
		var repairs []string
		for _, r := range s.Repairs[:min(len(s.Repairs), shownObjects)] {
			repairs = append(repairs, r.describe())
		}
		f := newFinding(problem.ObjectsRepaired, "", strings.Join(repairs, ".\n"))
		if len(s.Repairs) > shownObjects {
			f.Cure += " More objects may be lost, and `cpnode archive repair --read-data` finds and repairs all of them."
		}
		found = append(found, f)
	}
	return found
}

func (r *ObjectRepair) describe() string {
	d := r.Damage
	d.Problem = "was corrupt"
	if d.Kind == "missing" {
		d.Problem = "was missing"
	}
	return fmt.Sprintf("%s, and was repaired at %s", d, time.UnixMilli(r.RepairedAt).UTC().Format(time.RFC3339))
}

func (s *ObjectsStatus) lostFinding() Finding {
	var causes []string
	for _, d := range s.Lost[:min(len(s.Lost), shownObjects)] {
		cause := d.String()
		if d.Obstacle != "" {
			cause += "; not repaired: " + d.Obstacle
		}
		causes = append(causes, cause)
	}
	if more := len(s.Lost) - shownObjects; more > 0 {
		causes = append(causes, fmt.Sprintf("`cpnode cluster status -o json` lists %d more", more))
	}
	count := words.Counted(int64(len(s.Lost)), "object")
	if s.HasMore {
		count = "more than " + count
	}
	f := newFinding(problem.ObjectsLost, count, strings.Join(causes, ".\n"))
	f.Cure = s.remedy()
	return f
}

// remedy has only the advice that applies to the listed objects.
func (s *ObjectsStatus) remedy() string {
	isInaccessible := func(d Damage) bool { return slices.Contains([]string{"archived", "encryption", "denied"}, d.Cause) }
	corrupt := slices.DeleteFunc(slices.Clone(s.Lost), isInaccessible)
	var steps []string
	if len(corrupt) < len(s.Lost) {
		steps = append(steps, "An object may be intact if it is in an archive tier, access is denied, or its encryption key is "+
			"unavailable: make the object readable.")
	}
	switch {
	case len(corrupt) == 0:
	case s.HasCopy:
		steps = append(steps, "The leader keeps trying to repair the objects from the copy.")
	default:
		steps = append(steps, "Set `repair.copy.url` to a mirror's copy, or run `cpnode archive repair` with that copy.")
	}
	if slices.ContainsFunc(corrupt, func(d Damage) bool { return d.Table == "" }) {
		steps = append(steps, "If records are lost in every copy, `cpnode files give-up` lets consumers continue.")
	}
	if slices.ContainsFunc(corrupt, func(d Damage) bool { return d.Table != "" }) {
		steps = append(steps, "If files of a table are lost in every copy, drop the table and enable it again.")
	}
	return strings.Join(steps, " ")
}

// ScrubStatus is what the leader's scrub has found.
type ScrubStatus struct {
	PeriodMs     int64    `json:"period_ms" doc:"The leader's scrub.period.ms."`
	LagMs        int64    `json:"lag_ms" doc:"How far the scrub is behind its schedule."`
	RoundEndedAt int64    `json:"round_ended_at" doc:"Unix ms at which the scrub last finished reading everything; 0 = not yet."`
	Damaged      int64    `json:"damaged" doc:"The length of objects.lost, which is at most 100."`
	HasMore      bool     `json:"has_more,omitzero" doc:"The scrub has found more objects than the count shows."`
	First        []Damage `json:"first,omitzero" doc:"The first few lost objects."`
	Problem      string   `json:"problem,omitzero" doc:"Why the scrub's last step failed."`
	IsBehind     bool     `json:"behind,omitzero" doc:"The lag is over a quarter of the period, and over ten minutes."`
}

// findings omits the lost objects, which [ObjectsStatus] reports.
func (s *ScrubStatus) findings() (found []Finding) {
	if s.IsBehind {
		cause := "it cannot read everything within its period"
		if s.Problem != "" {
			cause = s.Problem
		}
		found = append(found, newFinding(problem.ScrubLagging, "", cause))
	}
	return found
}
