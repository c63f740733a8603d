package storehealth

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/raftnode"
)

func TestAdmission(t *testing.T) {
	running := []raftnode.MemberStore{{ID: "b", Token: "t"}}
	starting := []raftnode.MemberStore{{ID: "c", UnconfirmedToken: "t"}}
	rejectedByB := admission{state: rejected, by: "b"}
	for name, c := range map[string]struct {
		survey
		current admission
		want    admissionState
	}{
		"the marker of a running node":       {survey: survey{sharing: running, differing: starting}, want: admitted},
		"a running node outweighs the rest":  {survey: survey{differing: running, sharing: starting, hasClaim: true}, want: rejected},
		"a majority of starting nodes":       {survey: survey{sharing: starting, pending: 1}, want: admitted},
		"the claim":                          {survey: survey{differing: starting, hasClaim: true}, want: admitted},
		"silent nodes admit nobody":          {survey: survey{pending: 2}, want: unchecked},
		"nor does a store that fails":        {survey: survey{failure: errors.New("503")}, want: unchecked},
		"nor a difference without a witness": {survey: survey{differing: starting}, want: unchecked},
		"the rejecting node is away":         {survey{sharing: starting, silent: []string{"b"}}, rejectedByB, rejected},
		"it was removed":                     {survey{sharing: starting}, rejectedByB, admitted},
	} {
		c.nodes = 3
		next, _ := c.decide(c.current, false)
		require.Equal(t, c.want, next.state, name)
	}
	next, _ := (&survey{nodes: 3, pending: 2}).decide(admission{}, true)
	require.Equal(t, checking, next.state)
}

func TestWhatTheNodesSightingsProve(t *testing.T) {
	found := lookUpResult{Found: true}
	missed := lookUpResult{Missed: true}
	foundElsewhere := lookUpResult{Found: true, LacksClaim: true}
	for name, c := range map[string]struct {
		results        []lookUpResult
		found, missing bool
	}{
		"a majority needs no third reply":     {results: []lookUpResult{found, found}, found: true},
		"the writer's own node is outvoted":   {results: []lookUpResult{found, missed, missed}, missing: true},
		"a node that cannot look is no vote":  {results: []lookUpResult{found, missed, {}}},
		"a rejected node has no say":          {results: []lookUpResult{found, {Abstains: true}, {Abstains: true}}, found: true},
		"the claim outweighs a majority":      {results: []lookUpResult{foundElsewhere, foundElsewhere, missed}, missing: true},
		"also while its node has not replied": {results: []lookUpResult{foundElsewhere, foundElsewhere}},
		"a deleted claim decides nothing":     {results: []lookUpResult{foundElsewhere, foundElsewhere, foundElsewhere}, found: true},
	} {
		response := countResults(3, c.results)
		require.Equal(t, []bool{c.found, c.missing}, []bool{response.Found, response.Missing}, name)
	}
}
