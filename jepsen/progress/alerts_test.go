package progress

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// The run evaluates the expressions by itself, so they must be those that operators get.
func TestAlertsAreThoseOfTheRules(t *testing.T) {
	text, err := os.ReadFile("../../deploy/prometheus/rules.yml")
	require.NoError(t, err)
	var file struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	require.NoError(t, yaml.Unmarshal(text, &file))
	expressions := map[string]string{}
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			expressions[rule.Alert] = rule.Expr
		}
	}
	selectors := map[string]string{slowStore.Name: `{cause!="silent"}`, silentStore.Name: `{cause="silent"}`}
	for alert, gauge := range gauges {
		require.Equal(t, gauge+selectors[alert.Name]+" == 1", expressions[alert.Name])
	}
	require.Equal(t, peerUpMetric+" < 1", expressions[unreachable.Name])
}
