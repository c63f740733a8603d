package config

import (
	"cmp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
)

const (
	keyStoreKey   = "ssl.keystore.location"
	trustStoreKey = "ssl.truststore.location"
)

// listenerKey is the key that sets one of Kafka's settings for a listener.
func (m *importer) listenerKey(l ops.Listener, name string) string {
	if own := listenerPrefix(l) + name; m.from.Get(own) != "" {
		return own
	}
	return name
}

func listenerPrefix(l ops.Listener) string { return "listener.name." + strings.ToLower(l.Name) + "." }

func (m *importer) listenerValue(l ops.Listener, name string) string {
	return m.from.Get(m.listenerKey(l, name))
}

// clientAuth is whether a listener asks for client certificates, and the key that says so. A value that cannot be read,
// such as a variable, counts as required.
func (m *importer) clientAuth(l ops.Listener) (value, key string) {
	key = m.listenerKey(l, "ssl.client.auth")
	value = cmp.Or(strings.ToLower(m.from.Get(key)), server.ClientAuthNone)
	switch {
	case !l.UsesTLS(), l.RequiresSASL() && key == "ssl.client.auth": // Kafka applies only a listener's own key to SASL_SSL
		return server.ClientAuthNone, key
	case value == server.ClientAuthNone, value == server.ClientAuthRequested:
		return value, key
	}
	return server.ClientAuthRequired, key
}

func (m *importer) verifiesClients(l ops.Listener) bool {
	auth, _ := m.clientAuth(l)
	return auth != server.ClientAuthNone
}

// importTLS returns the listeners but those that cannot be served as safely as Kafka serves them. The first listener of
// clients sets the tls.* keys, and the others get what differs in listener.tls.*.
func (m *importer) importTLS(all []ops.Listener) []ops.Listener {
	secure := m.replicationLast(slices.DeleteFunc(slices.Clone(all), func(l ops.Listener) bool { return !l.UsesTLS() }))
	given := keyfiles.Files{
		CertFile: m.Settings["tls.cert.file"], KeyFile: m.Settings["tls.key.file"], CAFile: m.Settings["tls.client.ca.file"],
	}
	first := slices.IndexFunc(secure, m.verifiesClients)
	for _, l := range secure {
		own := given
		if first < 0 || m.trustStore(l) != m.trustStore(secure[first]) {
			own.CAFile = "" // one CA file cannot stand for two trust stores: each listener would admit the clients of the other
		}
		if !m.importListenerTLS(l, own) {
			all = slices.DeleteFunc(all, func(other ops.Listener) bool { return other.Name == l.Name })
		}
	}
	if m.Settings["tls.client.auth"] == server.ClientAuthNone {
		delete(m.Settings, "tls.client.auth")
	}
	return all
}

// replicationLast keeps the settings of the listener between brokers from becoming those of all.
func (m *importer) replicationLast(all []ops.Listener) []ops.Listener {
	i := slices.IndexFunc(all, func(l ops.Listener) bool { return strings.EqualFold(l.Name, m.from.Get("inter.broker.listener.name")) })
	if i < 0 {
		return all
	}
	return slices.Concat(all[:i], all[i+1:], all[i:i+1])
}

func (m *importer) trustStore(l ops.Listener) string {
	return m.from.Get(m.listenerKey(l, trustStoreKey), m.listenerKey(l, "ssl.truststore.certificates"))
}

// importListenerTLS reports whether it could. The files that are given go before the listener's stores.
func (m *importer) importListenerTLS(l ops.Listener, given keyfiles.Files) bool {
	store, verifies := m.listenerValue(l, keyStoreKey), m.verifiesClients(l)
	files := keyfiles.Files{CertFile: cmp.Or(given.CertFile, store), KeyFile: cmp.Or(given.KeyFile, store)}
	if !isPEM(files, files.CertFile) {
		m.todo("The listener %s (%s) was omitted: it needs a certificate and an unencrypted key in PEM files on this machine. "+
			"Convert the key store with `openssl pkcs12 -nodes`, and import again with --tls.cert.file and "+
			"--tls.key.file.", l.Name, l.Protocol)
		return false
	}
	ca := cmp.Or(given.CAFile, m.listenerValue(l, trustStoreKey))
	if verifies && !isPEM(keyfiles.Files{CAFile: ca}, ca) {
		m.todo("The listener %s (%s) was omitted: it needs the CAs of its clients in a PEM file on this machine. Specify that "+
			"file in its %s and import again; --tls.client.ca.file replaces the first trust store.", l.Name, l.Protocol, trustStoreKey)
		return false
	}
	if m.setForListener(l, "tls.cert.file", files.CertFile) { // each key store holds its key, so the two differ together
		m.addItem("listener.tls.key.file.map", l.Name+"="+files.KeyFile)
	}
	m.Settings["tls.key.file"] = cmp.Or(m.Settings["tls.key.file"], files.KeyFile)
	if files.CertFile == store {
		m.handled[m.listenerKey(l, keyStoreKey)] = ""
	}
	auth, authKey := m.clientAuth(l)
	m.setForListener(l, "tls.client.auth", auth)
	if verifies {
		m.setForListener(l, "tls.client.ca.file", ca)
		m.handled[authKey] = ""
	}
	if verifies && given.CAFile == "" {
		m.handled[m.listenerKey(l, trustStoreKey)] = ""
	}
	return true
}

func isPEM(files keyfiles.Files, path string) bool {
	_, err := files.Read()
	return path != "" && err == nil
}

// setForListener sets a key for all listeners, unless it has another value. It then sets the listener's own, and reports that.
func (m *importer) setForListener(l ops.Listener, key, value string) (own bool) {
	m.Settings[key] = cmp.Or(m.Settings[key], value)
	if m.Settings[key] == value {
		return false
	}
	m.addItem("listener."+key+".map", l.Name+"="+value)
	return true
}
