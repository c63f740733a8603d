package declaration

import (
	"fmt"
	"strconv"

	"github.com/cpnode/cpnode/admin/topicadmin"
)

// Topic is an item of the section topics.
type Topic struct {
	Name           string            `yaml:"name"`
	Partitions     string            `yaml:"partitions"` // as text, because YAML reads 010 as 8 and truncates 1.5
	Config         map[string]string `yaml:"config"`
	PartitionCount int32             `yaml:"-"` // 0 leaves them as they are
}

func (t *Topic) resolve() (string, error) {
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
	return t.Name, new(t.Request()).Validate()
}

// Request is the declared state of the topic.
func (t *Topic) Request() topicadmin.Request {
	return topicadmin.Request{Name: t.Name, Partitions: t.PartitionCount, Config: t.Config}
}
