package config_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/base/properties"
)

// notImported has the keys that share a name with Kafka's and are not imported from securedBroker, with the reason.
var notImported = map[string]string{
	"broker.session.timeout.ms":   "Kafka's value is for the heartbeats to its controllers",
	"ssl.principal.mapping.rules": "it is imported with a listener that verifies client certificates: see TestConfigImportOfLogins",
}

// securedBroker gives the keys for OAuth a listener to apply to.
const securedBroker = `
listeners=SECURE://localhost:9092
advertised.listeners=SECURE://localhost:9092
listener.security.protocol.map=SECURE:SASL_PLAINTEXT
sasl.enabled.mechanisms=OAUTHBEARER
sasl.oauthbearer.expected.audience=kafka
sasl.oauthbearer.expected.issuer=https://id.example
sasl.oauthbearer.jwks.endpoint.url=https://id.example/keys
node.id=1
`

// sampleValues has a value for each key whose default is empty.
var sampleValues = map[string]string{
	"broker.rack": "a", "message.max.bytes": "2000000", "max.connections.per.ip.overrides": "127.0.0.1:5",
	"log.retention.ms": "1", "log.retention.minutes": "1", "log.retention.hours": "1", "log.retention.bytes": "1",
	"ssl.cipher.suites": "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ssl.enabled.protocols": "TLSv1.2",
}

func TestEveryKeySharedWithKafkaIsImported(t *testing.T) {
	listed, err := os.ReadFile("testdata/kafka-broker-keys.txt")
	require.NoError(t, err)
	kafkaKeys := strings.Split(string(listed), "\n")
	shared := 0
	for _, key := range config.Keys {
		if !slices.Contains(kafkaKeys, key.Name) || notImported[key.Name] != "" {
			continue
		}
		shared++
		text := securedBroker
		if !strings.Contains(text, "\n"+key.Name+"=") {
			value, hasSample := sampleValues[key.Name]
			if !hasSample {
				value = key.Value(new(config.Default()))
			}
			text += key.Name + "=" + value
		}
		file, err := properties.Parse([]byte(text))
		require.NoError(t, err)
		imported, err := config.Import(file, nil)
		require.NoError(t, err, key.Name)
		if _, isImported := imported.Settings[key.Name]; !isImported {
			t.Errorf("%s is not imported; add it to sameKeys, or to notImported with a reason: %+v", key.Name, imported.Ignored)
		}
	}
	require.Greater(t, shared, 80)
}

func TestImportAttributesTheQuotaWindowToTheMutationQuota(t *testing.T) {
	file, err := properties.Parse([]byte("node.id=1\ncontroller.quota.window.num=11\n"))
	require.NoError(t, err)
	imported, err := config.Import(file, nil)
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(imported.Ignored), "mutation quota")
}
