package config

import (
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/net/tlsport"
	"github.com/cpnode/cpnode/ops"
)

// The keys that limit how clients connect and log in.
const (
	protocolsKey  = "ssl.enabled.protocols"
	suitesKey     = "ssl.cipher.suites"
	mechanismsKey = "sasl.enabled.mechanisms"
)

// dropUnsupportedTLS leaves out the protocols and cipher suites that only Java has.
func (m *importer) dropUnsupportedTLS() {
	m.keepSupported(protocolsKey, tlsport.SupportsProtocol)
	m.keepSupported(suitesKey, tlsport.SupportsSuite)
	_, err := tlsport.ParsePolicy(properties.List(m.Settings[protocolsKey]), properties.List(m.Settings[suitesKey]))
	if err != nil && m.isImported(suitesKey) {
		m.dropLimit(suitesKey, "it lists no supported cipher suite for one of the protocols in "+protocolsKey)
	}
}

// isImported is false for a key that the file lacks, or that the command line overrides.
func (m *importer) isImported(key string) bool {
	reason, handled := m.handled[key]
	return handled && reason == ""
}

// tlsName matches protocols and suites. Any other item is not quoted, since it may be part of a secret.
var tlsName = regexp.MustCompile(`^(TLS|SSL)[\w.]*$`)

func (m *importer) keepSupported(key string, supports func(name string) bool) {
	if !m.isImported(key) {
		return
	}
	var kept, dropped []string
	for _, name := range properties.List(m.Settings[key]) {
		switch {
		case supports(name):
			kept = append(kept, name)
		case tlsName.MatchString(name):
			dropped = append(dropped, name)
		default:
			dropped = append(dropped, "an item that is not a standard name")
		}
	}
	switch {
	case len(kept) == 0:
		m.dropLimit(key, "none of its items is supported")
	case len(dropped) > 0:
		m.Settings[key] = strings.Join(kept, ",")
		m.todo("Check that no client needs these values of %s, which are not supported and were "+
			"omitted: %s.", key, strings.Join(dropped, ", "))
	}
}

func (m *importer) dropLimit(key, reason string) {
	delete(m.Settings, key)
	m.handled[key] = reason
	m.todo("%s was not imported: %s. All of cpnode's defaults are enabled until you set the key.", key, reason)
}

// importEnabledMechanisms enables what any listener of clients had, since cpnode has one list. That includes the listeners which are
// left out for now, so that the list is right once they are added.
func (m *importer) importEnabledMechanisms(all []ops.Listener) {
	keys := m.mechanismKeys(all)
	if len(keys) == 0 {
		return
	}
	enabled, differ := m.supportedMechanisms(keys)
	lacksProvider := slices.Equal(enabled, []string{access.OAuthBearer}) && m.Settings[oauthPrefix+"expected.issuer"] == ""
	reason := ""
	switch {
	case m.Settings[mechanismsKey] != "":
		reason = mechanismsKey + " is already set"
	case len(enabled) == 0 || lacksProvider:
		reason = "no client could authenticate with its mechanisms"
		m.dropLimit(mechanismsKey, reason)
	default:
		m.Settings[mechanismsKey] = strings.Join(enabled, ",")
		if differ {
			m.todo("Kafka's listeners had different SASL mechanisms. Each listener now accepts all of %s.", mechanismsKey)
		}
	}
	for _, key := range keys {
		m.handled[key] = reason
	}
}

// mechanismKeys returns the keys of the file that give listeners their mechanisms. Without such a listener, the general key applies.
func (m *importer) mechanismKeys(all []ops.Listener) (keys []string) {
	for _, l := range all {
		if l.RequiresSASL() {
			keys = append(keys, m.listenerKey(l, mechanismsKey))
		}
	}
	if len(keys) == 0 {
		keys = []string{mechanismsKey}
	}
	return slices.DeleteFunc(keys, func(key string) bool { return m.from.Get(key) == "" })
}

// supportedMechanisms returns those that any of the keys lists. differ is true if another key lacks one of them.
func (m *importer) supportedMechanisms(keys []string) (enabled []string, differ bool) {
	for _, mechanism := range []string{access.Plain, ops.ScramSHA256, ops.ScramSHA512, access.OAuthBearer} {
		lists := func(key string) bool {
			return slices.Contains(properties.List(strings.ToUpper(m.from.Get(key))), mechanism)
		}
		if slices.ContainsFunc(keys, lists) {
			enabled = append(enabled, mechanism)
			differ = differ || slices.ContainsFunc(keys, func(key string) bool { return !lists(key) })
		}
	}
	return enabled, differ
}
