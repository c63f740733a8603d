package kafkaclient

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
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
	if n, known := topicconfig.MaxMessageBytes.Lookup(c); known {
		return min(max(int(n), minBatchBytes), batchBytes)
	}
	return batchBytes
}

func (c topicConfig) hasPolicy(policy string) bool {
	return strings.Contains(c[topicconfig.CleanupPolicy.Name], policy) // no default applies: the config may be unreadable
}

// expiry says why retention deletes a record of this age at once; it is empty if it does not.
func (c topicConfig) expiry(age time.Duration) string {
	retention, known := topicconfig.RetentionMs.Lookup(c)
	switch {
	case !known && age > usualRetention:
		return "retention may delete such records immediately; checking that requires the permission describe_configs on the topic"
	case retention < 0 || !c.hasPolicy("delete") || topicconfig.TimestampType.Of(c) == topicconfig.LogAppendTime:
	case age.Milliseconds() > retention:
		return fmt.Sprintf("the topic has retention.ms=%d, so retention deletes such records immediately; raise it and write them "+
			"again, or omit the timestamps", retention)
	}
	return ""
}

// recordRules says what may have caused an INVALID_RECORD, because the client library drops the broker's own reason.
func (c topicConfig) recordRules() string {
	const keyRule = "a compacted topic requires a key"
	if len(c) == 0 {
		return keyRule + ", and one with schema validation a registered schema; the broker's log has the reason"
	}
	var rules []string
	if c.hasPolicy("compact") {
		rules = append(rules, keyRule)
	}
	const schemaRule = "with %s=true, each %s must be encoded with a schema of the topic's subject"
	if enable := topicconfig.KeySchema.Enable; enable.Of(c) {
		rules = append(rules, fmt.Sprintf(schemaRule, enable.Name, "key"))
	}
	if enable := topicconfig.ValueSchema.Enable; enable.Of(c) {
		rules = append(rules, fmt.Sprintf(schemaRule, enable.Name, "value"))
	}
	return cmp.Or(strings.Join(rules, "; "), "the broker's log has the reason")
}
