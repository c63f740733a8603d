package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/base/quantity"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// Retention has Kafka's three keys for the retention time of new topics; 0 is unset, and -1 no limit.
type Retention struct{ Ms, Minutes, Hours int64 }

// millis goes by the key with the smallest unit that is set, as Kafka does.
func (r Retention) millis() int64 {
	return max(cmp.Or(r.Ms, r.Minutes*time.Minute.Milliseconds(), r.Hours*time.Hour.Milliseconds()), 0)
}

var topicKeys = slices.Concat(retentionKeys, topicDefaultKeys())

var retentionKeys = []Key{
	{"log.retention.ms", false, func(c *Config) value { return retentionTime(&c.Retention.Ms, "ms", time.Millisecond) },
		"Default retention.ms of each new topic, if its cleanup.policy includes delete. Existing topics never " +
			"change. Unset or -1 keeps records forever. The leader's value applies."},
	{"log.retention.minutes", false, func(c *Config) value { return retentionTime(&c.Retention.Minutes, "min", time.Minute) },
		"Like log.retention.ms, in minutes. Applies if log.retention.ms is unset."},
	{"log.retention.hours", false, func(c *Config) value { return retentionTime(&c.Retention.Hours, "hours", time.Hour) },
		"Like log.retention.ms, in hours. Applies if log.retention.ms and log.retention.minutes are unset."},
	{"log.retention.bytes", false, func(c *Config) value {
		return limit(&c.Node.Settings.NewTopics.RetentionBytes, "bytes", quantity.Bytes, 1<<62)
	},
		"Default retention.bytes of each new topic, as a size per partition. The default is applied in the " +
			"same way as log.retention.ms. Unset or -1 means no limit."},
}

// topicDefaultKeys returns Kafka's broker keys for the defaults of timestamps, compression and compaction.
func topicDefaultKeys() (keys []Key) {
	for _, key := range topicconfig.DefaultableKeys {
		field := func(c *Config) value { return topicDefault(&c.Node.Settings.NewTopics.Configs, key) }
		keys = append(keys, Key{key.BrokerKey, false, field, "Default " + key.Name + " of each new topic."})
	}
	return keys
}

// topicDefault is one item of the list of defaults in configs. It accepts what the topic config accepts, and a time may have a unit.
func topicDefault(configs *string, key *topicconfig.Key) value {
	kind := "string"
	switch {
	case strings.HasSuffix(key.Name, ".ms"):
		kind = "ms"
	case key.Kind == topicconfig.Int:
		kind = "int"
	}
	set := func(text string) error {
		text = ops.CleanTopicConfig(map[string]string{key.Name: text})[key.Name]
		if ms, err := quantity.Time(text, time.Millisecond); err == nil && kind == "ms" {
			text = strconv.FormatInt(ms, 10)
		}
		if !key.IsValid(text) {
			return fmt.Errorf("%q %s", text, key.Mistake(text))
		}
		defaults := topicconfig.ParseDefaults(*configs)
		defaults[key.Name] = text
		if text == key.Default {
			delete(defaults, key.Name)
		}
		*configs = topicconfig.FormatDefaults(defaults)
		return nil
	}
	get := func() string { return key.Text(topicconfig.ParseDefaults(*configs)) }
	return value{kind, strings.TrimPrefix(key.Rule, "must be "), set, get}
}

func retentionTime(to *int64, kind string, unit time.Duration) value {
	return limit(to, kind, func(text string) (int64, error) { return quantity.Time(text, unit) }, (1<<63-1)/unit.Milliseconds())
}

// limit is a positive quantity, or -1 for none. Empty text leaves it unset, which is stored as 0.
func limit(to *int64, kind string, parse func(string) (int64, error), most int64) value {
	return bind(to, kind, "-1, or at least 1", formatIfSet, func(text string) (int64, error) {
		if text = strings.TrimSpace(text); text == "" {
			return 0, nil
		}
		n, err := parse(text)
		if err != nil || n < -1 || n == 0 || n > most {
			return 0, fmt.Errorf("%q is not -1 (no limit), or a positive whole number of %s with or without a unit", text, kind)
		}
		return n, nil
	})
}

func formatIfSet(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

// optional lets empty text leave a positive number unset.
func optional(to *int64, number value) value {
	return value{number.kind, number.allowed, func(text string) error {
		if text == "" {
			*to = 0
			return nil
		}
		return number.set(text)
	}, func() string { return formatIfSet(*to) }}
}
