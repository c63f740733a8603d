package migrate

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestStricterConfigs(t *testing.T) {
	parse := func(text string) map[string]string {
		config := map[string]string{}
		for pair := range strings.FieldsSeq(text) {
			key, value, _ := strings.Cut(pair, "=")
			config[key] = value
		}
		return config
	}
	const compact = "cleanup.policy=compact "
	for _, c := range []struct{ here, there, want string }{
		{"retention.ms=5", "retention.ms=5", ""},
		{"retention.ms=5", "", ""},
		{"retention.ms=10", "retention.ms=9", "retention.ms is 9 there and 10 here"},
		{"", "retention.bytes=0", "retention.bytes is 0 there and -1 here"},
		{"", compact, "cleanup.policy is compact there and delete here"},
		{"cleanup.policy=", "retention.ms=5", "cleanup.policy is delete there and empty here"},
		{compact, "", ""},
		{compact, compact + "retention.ms=5", ""},
		{"cleanup.policy=compact,delete", "cleanup.policy=delete,compact", ""},
		{compact + "min.compaction.lag.ms=5", compact, "min.compaction.lag.ms is 0 there and 5 here"},
		{compact, compact + "delete.retention.ms=5", "delete.retention.ms is 5 there and 86400000 here"},
		{"", "delete.retention.ms=5", ""},
	} {
		assert.Equal(t, c.want, strings.Join(stricterConfigs(parse(c.here), parse(c.there)), ", "), "%+v", c)
	}
}
