package survey

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func ofTeamA(_, name string) bool { return strings.HasPrefix(name, "a-") }

// A restricted survey must equal that of a cluster in which the hidden topics and groups have never existed.
func TestRestrictedSurveyHasNoTraceOfTheRest(t *testing.T) {
	survey := func(withOthers bool) Overview {
		s := newState(t)
		teams := []string{"a-"}
		if withOthers {
			teams = append(teams, "b-")
		}
		for _, team := range teams {
			s.create(team+"orders", 2)
			s.create(team+"old", 1)
			s.post("trash-topics", `{"topic_ids":[%q]}`, idOf(team+"old").String())
		}
		if withOthers {
			s.produce("b-orders", 2)
			s.consume("a-billing", "b-orders", 0, 0)
			s.consume("b-billing", "a-orders", 0, 0)
		}
		s.after(time.Minute)
		s.produce("a-orders", 2)
		s.consume("a-billing", "a-orders", 10, 3)
		s.consume("a-shipping", "a-orders", 0, 0)
		s.after(time.Minute)
		o := s.last.Restrict(ofTeamA).Select(Selection{Limit: MaxRows})
		for i := range o.Groups {
			require.Equal(t, withOthers && o.Groups[i].GroupID == "a-billing", o.Groups[i].Trend == trendUnknown)
			o.Groups[i].Trend = ""
			o.Groups[i].EmptySince = 0
			o.Groups[i].commits = 0
			o.Groups[i].generation = 0
			o.Groups[i].offsetSum = 0
		}
		return o
	}
	alone := survey(false)
	require.Equal(t, []int64{1, 2, 200, 2, 1},
		[]int64{alone.TopicCount, alone.PartitionCount, alone.Bytes, alone.GroupCount, alone.Waiting[0].Count})
	require.Empty(t, alone.BytesWritten)
	require.Equal(t, alone, survey(true))
}

func TestBacklogsAreRestrictedByTheirKindOfResource(t *testing.T) {
	s := &Survey{all: Overview{Waiting: []Backlog{
		{Kind: kindClean, Count: 7, Items: []WaitingItem{{Name: "file 1"}}},
		{Kind: kindTransaction, Count: 5, Late: true, Items: []WaitingItem{{Name: "other", Late: true}, {Name: "own"}}},
	}}}
	own := func(resourceType, name string) bool {
		return resourceType == ops.ResourceTransactionalID && name == "own"
	}
	require.Equal(t, []Backlog{{Kind: kindClean}, {Kind: kindTransaction, Count: 1, Items: []WaitingItem{{Name: "own"}}}},
		s.Restrict(own).all.Waiting)
	require.Equal(t, s.all.Waiting, s.Restrict(func(_, _ string) bool { return true }).all.Waiting)
	require.Equal(t, []Backlog{{Kind: kindClean}}, s.Restrict(ofTeamA).all.Waiting)
}

func TestHistoryRemembersTheTopicsOfAGroupForAnHour(t *testing.T) {
	s := new(Surveyor)
	record := func(at time.Duration, topics ...string) []string {
		s.history.add(&Overview{SurveyedAt: at.Milliseconds(), Groups: []GroupLag{{GroupID: "g", topics: topics}}}, unknownPoint, 1)
		return s.TopicsInHistory("g")
	}
	record(0, "former", "present")
	require.ElementsMatch(t, []string{"former", "present"}, record(time.Hour, "present"))
	require.Equal(t, []string{"present"}, record(time.Hour+historyStep, "present"))
	s.history.add(&Overview{}, unknownPoint, 1)
	require.Empty(t, s.history.consumed)
}
