package config_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/base/properties"
)

func TestImportedOAuthAdmitsNoMoreThanKafka(t *testing.T) {
	const (
		issuer, claim = "sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.sub.claim.name"
		groups, kind  = "sasl.oauthbearer.groups.claim.name", "sasl.oauthbearer.check.access.token.type"
		tokenFile     = "sasl.oauthbearer.server.bearer.token.location"
		url           = "https://id.example"
		own           = "\nlistener.name.a.oauthbearer."
		handler       = ";" + own + "sasl.server.callback.handler.class="
		strimzi       = "listeners=A://localhost:9092\nlistener.security.protocol.map=A:SASL_PLAINTEXT\n" +
			"sasl.enabled.mechanisms=OAUTHBEARER" + own + `sasl.jaas.config=M required oauth.valid.issuer.uri="https://id.example" ` +
			`oauth.client.id="kafka" oauth.check.audience="true" `
	)
	for _, c := range []struct{ more, key, want, says string }{
		{`oauth.username.claim=email;`, claim, "email", "accept the tokens"},
		{`oauth.username.claim='email';`, claim, "email", "accept the tokens"},
		{handler + "io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler", issuer, url, "accept the tokens"},
		{handler + "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler", issuer, url, "accept"},
		{`oauth.fallback.username.claim="client_id";`, issuer, url, "oauth.fallback.username.claim is dropped"},
		{`oauth.ssl.truststore.location="id.p12";`, issuer, url, "sasl.oauthbearer.ca.file"},
		{`;`, kind, "true", "accept the tokens"},
		{`oauth.check.access.token.type="False";`, kind, "false", "accept the tokens"},
		{`oauth.validation.skip.type.check="true";`, kind, "false", "accept the tokens"},
		{`oauth.groups.claim="$.realm_access.roles";`, groups, "realm_access.roles", "not split"},
		{`oauth.groups.claim="$['kubernetes.io'].namespace";`, groups, "kubernetes.io.namespace", "not split"},
		{`oauth.groups.claim="$.roles[*].name";`, groups, "", "oauth.groups.claim is dropped"},
		{`oauth.server.bearer.token.location="/run/token";`, tokenFile, "/run/token", "accept the tokens"},
		{`oauth.server.bearer.token="secret";`, tokenFile, "", "oauth.server.bearer.token is not imported"},
		{`oauth.username.prefix="sso-";`, issuer, "", "oauth.username.prefix"},
		{`oauth.username.claim="['user'].['id']";`, issuer, "", "oauth.username.claim"},
		{`oauth.custom.claim.check='@.team == 1';`, issuer, "", "oauth.custom.claim.check"},
		{`oauth.introspection.endpoint.uri="https://id.example/introspect";`, issuer, "", "oauth.introspection.endpoint.uri"},
		{handler + "com.example.ChecksScopes", issuer, "", "sasl.server.callback.handler.class"},
		{";\nsasl.oauthbearer.jwt.validator.class=com.example.ChecksScopes", issuer, "", "sasl.oauthbearer.jwt.validator.class"},
	} {
		t.Run(c.says, func(t *testing.T) {
			from, err := properties.Parse([]byte(strimzi + c.more))
			require.NoError(t, err)
			imported, err := config.Import(from, nil)
			require.NoError(t, err)
			require.Equal(t, c.want, imported.Settings[c.key], c.more)
			require.Contains(t, strings.Join(imported.Todo, "\n"), c.says, c.more)
		})
	}
}

func TestImportOfSASLSettingsByListener(t *testing.T) {
	const reauth = "connections.max.reauth.ms"
	const sasl = "listeners=A://:9092\nlistener.security.protocol.map=A:SASL_PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n"
	for more, want := range map[string]string{
		"listener.name.a." + reauth + "=60000":                               "60000",
		"listener.name.a.plain." + reauth + "=60000\n" + reauth + "=90000":   "60000",
		"listener.name.a." + reauth + "=90000\n" + reauth + "=60000":         "60000",
		"listener.name.a." + reauth + "=0\nlistener.name.b." + reauth + "=1": "",
	} {
		from, err := properties.Parse([]byte(sasl + more))
		require.NoError(t, err)
		imported, err := config.Import(from, nil)
		require.NoError(t, err)
		require.Equal(t, want, imported.Settings[reauth], more)
		require.Contains(t, strings.Join(imported.Todo, "\n"), "Authentication with PLAIN on A is rejected outside loopback")
	}
}
