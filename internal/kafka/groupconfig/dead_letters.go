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
