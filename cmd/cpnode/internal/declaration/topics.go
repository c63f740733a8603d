package declaration

import (
	"fmt"
	"strconv"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/ops"
)

// Topic is an item of the section topics.
type Topic struct {
	Name           string            `yaml:"name"`
	Partitions     string            `yaml:"partitions"` // as text, because YAML reads 010 as 8 and truncates 1.5
	Config         map[string]string `yaml:"config"`
	PartitionCount int32             `yaml:"-"` // 0 leaves them as they are
}

func (t *Topic) resolve() (string, error) {
	if illegal := ops.CheckTopicName(t.Name); illegal != nil {
		return "", fmt.Errorf("%s: %q", illegal.Message, t.Name)
	}
	if t.Partitions != "" {
		n, err := strconv.ParseInt(t.Partitions, 10, 32)
		if err != nil || n < 1 {
			return "", fmt.Errorf("partitions: %q is not a whole number above 0", t.Partitions)
		}
		t.PartitionCount = int32(n)
	}
	t.Config = topicadmin.ParseConfig(t.Config)
	for key, value := range t.Config {
		if value == "" && topicadmin.Setting(nil, key) != "" {
			return "", fmt.Errorf("config: %s has no value; give it one, or remove the key to leave it unchanged", key)
		}
	}
	return t.Name, (&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{t.AsNew()}}).Validate(ops.DefaultLimits())
}

// AsNew is the request for a topic that does not exist yet.
func (t *Topic) AsNew() ops.CreateTopic {
	return ops.CreateTopic{TopicName: t.Name, NumPartitions: max(t.PartitionCount, 1), Config: t.Config}
}
