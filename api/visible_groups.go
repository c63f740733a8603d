package api

import (
	"maps"
	"slices"

	"github.com/cpnode/cpnode/api/console"
)

// restrictStatus removes the names and counts of hidden topics from the explanations of a group. It does not modify the values that g
// points to.
func (v visibility) restrictStatus(g *console.Group) {
	if g.NotReady != "" && slices.ContainsFunc(g.TopologyTopics, v.hidesTopic) {
		g.NotReady = "A topic of the topology is missing or has the wrong number of partitions. " +
			"The details require the permission describe on all of its topics."
	}
	if g.DeadLetters == nil {
		return
	}
	status := *g.DeadLetters
	status.WaitingByTopic = maps.Clone(status.WaitingByTopic)
	maps.DeleteFunc(status.WaitingByTopic, func(topic string, _ int64) bool { return v.hidesTopic(topic) })
	for _, records := range status.WaitingByTopic {
		status.Waiting += records
	}
	// The topic's name is part of the group's config, which the user may see. Whether the topic exists is not.
	switch isHidden := v.hidesTopic(status.Topic); {
	case isHidden && status.Waiting > 0:
		status.Problem = "the reason requires the permission describe on the dead-letter topic"
	case isHidden:
		status.Problem = ""
	case status.Problem == "" && status.Waiting > 0:
		status.Problem = status.Delay
	}
	g.DeadLetters = &status
}
