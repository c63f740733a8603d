package groupconfig

import (
	"fmt"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// DeadLetterTopicProblem explains why a topic accepts no dead-letter records, with the remedy. It is empty if the topic accepts them.
func DeadLetterTopicProblem(topic string, exists bool, config map[string]string) string {
	enable := topicconfig.DeadLetterEnable
	switch {
	case !exists:
		return fmt.Sprintf("the dead-letter topic %s does not exist; create it with %s=true", topic, enable.Name)
	case !enable.Of(config):
		return fmt.Sprintf("topic %s does not accept dead-letter records; set %s=true in its config", topic, enable.Name)
	}
	return ""
}

// WaitWarning turns a DeadLetterTopicProblem into the warning that precedes a change of a group's config.
func WaitWarning(problem string) string { return "failed records will wait, because " + problem }

// DeadLetterLoss describes the effect of removing a group's dead-letter topic.
func DeadLetterLoss(group string) string {
	return fmt.Sprintf("Without a dead-letter topic, group %s drops failed records, including those that are waiting for that topic now.",
		group)
}
