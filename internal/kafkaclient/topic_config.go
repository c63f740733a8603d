package kafkaclient

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// usualRetention is Kafka's default.
const usualRetention = 7 * 24 * time.Hour

// topicConfig is empty if the user may not see it.
type topicConfig map[string]string

func (c *Client) configOf(ctx context.Context, t *kmsg.MetadataResponseTopic) topicConfig {
	if !slices.Contains(kadm.DecodeACLOperations(t.AuthorizedOperations), kadm.OpDescribeConfigs) {
		return nil
	}
	values := topicConfig{}
	described, _ := c.admin.DescribeTopicConfigs(ctx, *t.Topic) // records can be written without it
	for _, topic := range described {
		for _, config := range topic.Configs {
			values[config.Key] = config.MaybeValue()
		}
	}
	return values
}

// batchLimit is lower for a topic with a small max.message.bytes. If that is not known, the broker rejects what is too large.
func (c topicConfig) batchLimit() int {
	if n, err := strconv.Atoi(c["max.message.bytes"]); err == nil {
		return min(max(n, minBatchBytes), batchBytes)
	}
	return batchBytes
}

func (c topicConfig) hasPolicy(policy string) bool {
	return strings.Contains(c["cleanup.policy"], policy)
}

// expiry says why retention deletes a record of this age at once; it is empty if it does not.
func (c topicConfig) expiry(age time.Duration) string {
	retention, unknown := strconv.ParseInt(c["retention.ms"], 10, 64)
	switch {
	case unknown != nil && age > usualRetention:
		return "retention may delete such records at once; checking that requires the permission describe_configs on the topic"
	case unknown != nil || retention < 0 || !c.hasPolicy("delete") || c["message.timestamp.type"] == "LogAppendTime":
	case age.Milliseconds() > retention:
		return fmt.Sprintf("the topic has retention.ms=%d, so retention deletes such records at once; "+
			"raise it and write them again, or leave the timestamps out", retention)
	}
	return ""
}
