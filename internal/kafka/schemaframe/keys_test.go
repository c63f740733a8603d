package schemaframe

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSubjectsOfAllThreeStrategiesBelongToTheirTopic(t *testing.T) {
	for subjects, isForeign := range map[string]bool{
		"":                                     false,
		"shop-orders-key":                      false,
		"shop.Key":                             false,
		"shop-orders-shop.Key":                 false,
		":.eu:shop-orders-key":                 false,
		"customers-key shop-orders-key":        false,
		"shop-orders-value":                    true,
		"customers-key":                        true,
		"customers-value customers-shop.Key":   true,
		"shop-orders-archive-key :.eu:old-key": true,
	} {
		for _, record := range []string{"shop.Key", ""} {
			require.Equal(t, isForeign, Key.AreOfOtherTopics(strings.Fields(subjects), "shop-orders", record), subjects)
			ofValues := strings.NewReplacer("-key", "-value", "-value", "-key").Replace(subjects)
			require.Equal(t, isForeign, Value.AreOfOtherTopics(strings.Fields(ofValues), "shop-orders", record), ofValues)
		}
	}
}
