package config

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/net/hostport"
	"github.com/cpnode/cpnode/ops"
)

// importLogins carries over how the imported listeners name their clients, and says which ways to log in are dropped.
func (m *importer) importLogins(all []ops.Listener) {
	byMechanism := map[string][]ops.Listener{}
	var byCertificate []ops.Listener
	for _, l := range all {
		for _, mechanism := range m.mechanisms(l) {
			byMechanism[mechanism] = append(byMechanism[mechanism], l)
			m.importMaxReauth(l, mechanism)
		}
		if m.verifiesClients(l) && !l.RequiresSASL() {
			byCertificate = append(byCertificate, l)
		}
	}
	m.importPrincipalRules(byCertificate)
	for _, mechanism := range slices.Sorted(maps.Keys(byMechanism)) {
		m.importMechanism(mechanism, byMechanism[mechanism])
		m.adviseOnCleartext(mechanism, byMechanism[mechanism])
	}
	if m.from.Get("delegation.token.secret.key", "delegation.token.master.key") != "" {
		m.todo("Authentication with delegation tokens is not supported. Give those clients passwords, certificates or OAuth.")
	}
	if slices.ContainsFunc(all, func(l ops.Listener) bool { return m.listenerValue(l, "principal.builder.class") != "" }) {
		m.todo("principal.builder.class is dropped. Check that your ACLs name users, certificates and tokens as cpnode does.")
	}
}

// mechanisms are those of SASL that Kafka enables on a listener.
func (m *importer) mechanisms(l ops.Listener) []string {
	if !l.RequiresSASL() {
		return nil
	}
	return properties.List(strings.ToUpper(cmp.Or(m.listenerValue(l, mechanismsKey), "GSSAPI")))
}

// importMaxReauth gives all listeners the shortest session of any, since cpnode has one limit.
func (m *importer) importMaxReauth(l ops.Listener, mechanism string) {
	const name = "connections.max.reauth.ms"
	key, _ := keyNamed(name)
	for _, own := range []string{listenerPrefix(l) + name, listenerPrefix(l) + strings.ToLower(mechanism) + "." + name} {
		value := m.from.Get(own)
		millis, err := strconv.ParseInt(value, 10, 64)
		if err != nil || millis <= 0 || unfit(key, value) != "" {
			continue
		}
		m.handled[own] = ""
		shared, err := strconv.ParseInt(cmp.Or(m.Settings[name], "0"), 10, 64)
		if err == nil && (shared == 0 || millis < shared) {
			m.Settings[name] = value
		}
	}
}

// adviseOnCleartext names the listeners on which Kafka took a secret that cpnode takes only over TLS.
func (m *importer) adviseOnCleartext(mechanism string, all []ops.Listener) {
	exposed := slices.DeleteFunc(slices.Clone(all), func(l ops.Listener) bool { return l.UsesTLS() || hostport.Loopback(l.Addr) })
	if len(exposed) > 0 && (mechanism == access.Plain || mechanism == access.OAuthBearer) {
		m.todo("Authentication with %s on %s is rejected outside loopback, because the listener has "+
			"no TLS. Use SASL_SSL, or set kafka.insecure: true.",
			mechanism, listenerNames(exposed))
	}
}

func listenerNames(all []ops.Listener) string {
	var names []string
	for _, l := range all {
		names = append(names, l.Name)
	}
	return strings.Join(names, ", ")
}

func (m *importer) importPrincipalRules(all []ops.Listener) {
	if len(all) == 0 {
		return
	}
	rules := m.listenerValue(all[0], principalRulesKey)
	_, err := access.ParsePrincipalRules(rules)
	if err != nil || slices.ContainsFunc(all, func(l ops.Listener) bool { return m.listenerValue(l, principalRulesKey) != rules }) {
		// With whole subjects for names, ACLs that deny would miss their users, and those for User:* would not.
		m.Settings[principalRulesKey] = "RULE:^$//"
		m.todo("Certificate authentication on %s is rejected until you rewrite %s: it must be the same for all listeners, in RE2 syntax.",
			listenerNames(all), principalRulesKey)
		return
	}
	if rules == "" {
		return
	}
	m.Settings[principalRulesKey] = rules
	for _, l := range all {
		m.handled[m.listenerKey(l, principalRulesKey)] = ""
	}
}

func (m *importer) importMechanism(mechanism string, all []ops.Listener) {
	handled := func(l ops.Listener) bool {
		return m.from.Get(listenerPrefix(l)+strings.ToLower(mechanism)+".sasl.server.callback.handler.class") != ""
	}
	switch {
	case mechanism == "OAUTHBEARER":
		m.importOAuth(all)
	case mechanism == "GSSAPI":
		m.todo("Authentication with Kerberos (GSSAPI) on %s is not supported. Give those clients "+
			"passwords, certificates or OAuth.", listenerNames(all))
	case !slices.Contains([]string{access.Plain, ops.ScramSHA256, ops.ScramSHA512}, mechanism):
		m.todo("Authentication on %s with a mechanism other than PLAIN, SCRAM or OAUTHBEARER is not supported.", listenerNames(all))
	case slices.ContainsFunc(all, handled):
		m.todo("The callback handler that checks %s on %s is dropped. Add its users with `cpnode user add`.", mechanism, listenerNames(all))
	default:
		m.todo("Passwords for %s on %s are not imported. Add the users with `cpnode user add`.", mechanism, listenerNames(all))
	}
}

const oauthPrefix = "sasl.oauthbearer."

// The options of Strimzi whose values are not cpnode's.
const checkTypeOption, groupsOption = "oauth.check.access.token.type", "oauth.groups.claim"

// oauthSettings has the keys below oauthPrefix, each with its option in the JAAS configuration of Strimzi, if there is one.
var oauthSettings = map[string]string{
	"expected.issuer": "oauth.valid.issuer.uri", "expected.audience": "oauth.client.id", "jwks.endpoint.url": "oauth.jwks.endpoint.uri",
	"sub.claim.name": "oauth.username.claim", "clock.skew.seconds": "", "jwks.endpoint.refresh.ms": "",
	"check.access.token.type": checkTypeOption, "groups.claim.name": groupsOption,
	"server.bearer.token.location": "oauth.server.bearer.token.location",
}

// jaasOption has a value in double quotes, in single quotes, or in none.
var jaasOption = regexp.MustCompile(`([\w.]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;"']+))`)

func oauthListenerPrefix(l ops.Listener) string { return listenerPrefix(l) + "oauthbearer." }

func (m *importer) oauthOptions(l ops.Listener) map[string]string {
	options := map[string]string{}
	for _, option := range jaasOption.FindAllStringSubmatch(m.from.Get(oauthListenerPrefix(l)+"sasl.jaas.config"), -1) {
		options[option[1]] = option[2] + option[3] + option[4]
	}
	return options
}

// stockValidator matches the classes of Kafka and Strimzi, whose checks the configuration describes in full.
var stockValidator = regexp.MustCompile(`^(org\.apache\.kafka|io\.strimzi)\.`)

// oauthObstacle is the setting with which a listener checks tokens or names their users in a way that cpnode cannot; empty
// for none. Without it more tokens would be accepted, or their users would get the permissions of others.
func (m *importer) oauthObstacle(l ops.Listener) string {
	options := m.oauthOptions(l)
	for _, name := range []string{"oauth.custom.claim.check", "oauth.introspection.endpoint.uri", "oauth.username.prefix"} {
		if options[name] != "" {
			return name
		}
	}
	if strings.HasPrefix(strings.TrimSpace(options["oauth.username.claim"]), "[") {
		return "a nested oauth.username.claim"
	}
	for _, key := range []string{"sasl.server.callback.handler.class", oauthPrefix + "jwt.validator.class"} {
		class := m.from.Get(oauthListenerPrefix(l)+key, m.listenerKey(l, key))
		if class != "" && !stockValidator.MatchString(class) {
			return "a custom " + key
		}
	}
	return ""
}

// oauthOf returns a listener's settings by cpnode's keys, and the keys of Kafka that have them.
func (m *importer) oauthOf(l ops.Listener) (settings map[string]string, from []string) {
	prefix, options := oauthListenerPrefix(l), m.oauthOptions(l)
	if !strings.EqualFold(options["oauth.check.audience"], "true") {
		delete(options, "oauth.client.id")
	}
	options[groupsOption] = claimOfJSONPath(options[groupsOption])
	if options["oauth.valid.issuer.uri"] != "" { // Strimzi checks the type by default
		options[checkTypeOption] = strconv.FormatBool(checksTokenType(options))
	}
	settings = map[string]string{}
	for name, option := range oauthSettings {
		key := oauthPrefix + name
		own := prefix + key
		if m.from.Get(own) == "" {
			own = m.listenerKey(l, key)
		}
		if value := cmp.Or(options[option], m.from.Get(own)); value != "" {
			settings[key], from = value, append(from, own)
		}
	}
	return settings, from
}

// checksTokenType also reads the deprecated option of Strimzi, which has the opposite meaning.
func checksTokenType(options map[string]string) bool {
	isOneOf := func(name string, values ...string) bool {
		return slices.Contains(values, strings.ToLower(options[name]))
	}
	if options[checkTypeOption] != "" {
		return !isOneOf(checkTypeOption, "false", "no", "n", "0")
	}
	return !isOneOf("oauth.validation.skip.type.check", "true", "yes", "y", "1")
}

var (
	// plainJSONPath only leads through nested objects, and jsonPathStep is one of its steps.
	jsonPathStep  = regexp.MustCompile(`\.([\w-]+)|\.?\['([^']+)'\]`)
	plainJSONPath = regexp.MustCompile(`^\$(?:` + jsonPathStep.String() + `)+$`)
)

// claimOfJSONPath returns cpnode's name for the claim that a JSONPath selects, or nothing if it does more than that.
func claimOfJSONPath(path string) string {
	if !plainJSONPath.MatchString(path) {
		return ""
	}
	var names []string
	for _, step := range jsonPathStep.FindAllStringSubmatch(path, -1) {
		names = append(names, step[1]+step[2])
	}
	return strings.Join(names, ".")
}

// importOAuth imports nothing unless all listeners check the issuer and the audience, and in the same way.
func (m *importer) importOAuth(all []ops.Listener) {
	settings, _ := m.oauthOf(all[0])
	usable := settings[oauthPrefix+"expected.issuer"] != "" && settings[oauthPrefix+"expected.audience"] != ""
	var imported []string
	for _, l := range all {
		own, from := m.oauthOf(l)
		usable, imported = usable && maps.Equal(own, settings), append(imported, from...)
		if obstacle := m.oauthObstacle(l); obstacle != "" {
			usable = false
			m.todo("The listener %s has %s, which cpnode does not support. Check which tokens "+
				"would be accepted without it, and as which users.",
				l.Name, obstacle)
		}
	}
	for name, value := range settings {
		key, known := keyNamed(name)
		usable = usable && known && unfit(key, value) == ""
	}
	if !usable {
		m.todo("OAUTHBEARER on %s is disabled until you set %[2]sexpected.issuer and %[2]sexpected.audience. All listeners share "+
			"these keys, and tokens must be signed JWTs; no other claim is checked.", listenerNames(all), oauthPrefix)
		return
	}
	maps.Copy(m.Settings, settings)
	for _, key := range imported {
		m.handled[key] = ""
	}
	m.todo("All listeners and the HTTP API accept the tokens that Kafka accepted on %s. Their users need ACLs.", listenerNames(all))
	if slices.ContainsFunc(all, func(l ops.Listener) bool { return m.oauthOptions(l)["oauth.fallback.username.claim"] != "" }) {
		m.todo("oauth.fallback.username.claim is dropped: a token without the claim of %ssub.claim.name is rejected.", oauthPrefix)
	}
	m.adviseOnOAuthOptions(m.oauthOptions(all[0]))
	if slices.ContainsFunc(all, m.trustsOwnProviderCA) {
		m.todo("The trust store for the OAuth provider is not imported. Set %sca.file to its certificates in PEM.", oauthPrefix)
	}
}

// adviseOnOAuthOptions names the options of Strimzi that have no exact counterpart.
func (m *importer) adviseOnOAuthOptions(options map[string]string) {
	switch path := options[groupsOption]; {
	case path == "":
	case claimOfJSONPath(path) == "":
		m.todo("%s is dropped, because it is not a simple path. Set %sgroups.claim.name to a claim that lists groups.",
			groupsOption, oauthPrefix)
	default:
		m.todo("The claim of %sgroups.claim.name must be a list, or one name: it is not split at a delimiter.", oauthPrefix)
	}
	if options["oauth.server.bearer.token"] != "" {
		m.todo("oauth.server.bearer.token is not imported. Put the token in a file, and set %sserver.bearer.token.location.", oauthPrefix)
	}
}

func (m *importer) trustsOwnProviderCA(l ops.Listener) bool {
	options := m.oauthOptions(l)
	return cmp.Or(options["oauth."+trustStoreKey], options["oauth.ssl.truststore.certificates"], options[trustStoreKey]) != ""
}
