package admin

import (
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// timeKeys are the topic configs whose default a broker may have in several units. The first of its keys that is set applies.
var timeKeys = map[string][]string{
	topicconfig.RetentionMs.Name: {"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
	topicconfig.SegmentMs.Name:   {"log.roll.ms", "log.roll.hours"},
}

// noteOverridden takes the default of a key from its synonyms, which are in the order of their precedence.
func (c Config) noteOverridden(key string, synonyms []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym) {
	for _, synonym := range synonyms {
		if synonym.Source != kmsg.ConfigSourceDynamicTopicConfig && synonym.Value != nil {
			c.Overridden[key] = inTopicUnit(synonym.Name, *synonym.Value)
			return
		}
	}
}

// ReadTimeDefaults completes Config.Overridden after ReadConfigs, because Kafka lists no synonym that is in hours or minutes. It
// changes nothing if the login may not describe a broker's configs.
func (c *Cluster) ReadTimeDefaults(ctx context.Context) {
	if len(c.brokers) == 0 {
		return
	}
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker}
	resource.ResourceName = strconv.Itoa(int(c.brokers[0]))
	for _, names := range timeKeys {
		resource.ConfigNames = append(resource.ConfigNames, names...)
	}
	request := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource}}
	response, err := send[*kmsg.DescribeConfigsResponse](ctx, c.client, request)
	if err != nil || len(response.Resources) == 0 {
		return
	}
	broker := configOf(response.Resources[0].Configs).Values
	for _, t := range c.usableTopics() {
		t.Config.noteTimeDefaults(broker)
	}
}

func (c Config) noteTimeDefaults(broker map[string]string) {
	for key, names := range timeKeys {
		for _, name := range names {
			if c.Own[key] != "" && c.Overridden[key] == "" && broker[name] != "" {
				c.Overridden[key] = inTopicUnit(name, broker[name])
			}
		}
	}
}

// inTopicUnit converts the value of a broker's key from hours or minutes to milliseconds. Any negative time means no limit.
func inTopicUnit(brokerKey, value string) string {
	var unit int64
	switch {
	case strings.HasSuffix(brokerKey, ".hours"):
		unit = time.Hour.Milliseconds()
	case strings.HasSuffix(brokerKey, ".minutes"):
		unit = time.Minute.Milliseconds()
	default:
		return value
	}
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	if err != nil || n < 0 || n > math.MaxInt64/unit {
		return "-1"
	}
	return strconv.FormatInt(n*unit, 10)
}
