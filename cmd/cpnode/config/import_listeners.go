package config

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/hostport"
	"github.com/cpnode/cpnode/internal/keyfiles"
	"github.com/cpnode/cpnode/internal/properties"
	"github.com/cpnode/cpnode/ops"
)

const protocolMapKey = "listener.security.protocol.map"

// importListeners takes the listeners of clients. One with TLS is left out unless there is a PEM certificate for it; it
// never becomes a plaintext one.
func (m *importer) importListeners() error {
	all, err := m.clientListeners()
	if err != nil {
		return err
	}
	advertised, err := m.namedAddresses("advertised.listeners", "")
	if err != nil {
		return err
	}
	for _, a := range advertised {
		if !slices.Contains(m.controllerListeners(), a.Name) &&
			!slices.ContainsFunc(all, func(l ops.Listener) bool { return l.Name == a.Name }) {
			m.todo("%s is advertised but not among the listeners, and is left out.", a.Name)
		}
	}
	all = m.withOneTrustStore(all)
	if secure := slices.DeleteFunc(slices.Clone(all),
		func(l ops.Listener) bool { return !l.UsesTLS() }); len(secure) > 0 && !m.importTLS(secure) {
		all = slices.DeleteFunc(all, ops.Listener.UsesTLS)
	}
	for _, l := range all {
		i := slices.IndexFunc(advertised, func(a ops.Listener) bool { return a.Name == l.Name })
		if m.from.Get("authorizer.class.name") != "" && hostport.Loopback(l.Addr) && !m.authenticates(l) {
			l = m.withLogin(l)
		}
		m.addItem("listeners", l.Name+"://"+l.Addr)
		if l.Name != l.Protocol {
			m.addItem(protocolMapKey, l.Name+":"+l.Protocol)
		}
		if i >= 0 {
			m.addItem("advertised.listeners", l.Name+"://"+advertised[i].Addr)
		} else if hostport.Wildcard(l.Addr) {
			m.todo("Add the host name by which clients reach the listener %s to advertised.listeners.", l.Name)
		}
		if !m.authenticates(l) && !hostport.Loopback(l.Addr) {
			m.todo("Unlike Kafka's, the listener %s requires a login, as it is not on loopback. "+
				"To let anyone in, set kafka.insecure: true.", l.Name)
		}
	}
	m.handled["listeners"], m.handled["advertised.listeners"], m.handled[protocolMapKey] = "", "", ""
	return nil
}

// withLogin is for a listener whose anonymous clients Kafka's ACLs bound.
func (m *importer) withLogin(l ops.Listener) ops.Listener {
	if l.Name == l.Protocol { // a protocol's name stands for that protocol alone
		l.Name = "LOCAL_" + l.Name
	}
	l.Protocol = "SASL_" + l.Protocol
	m.todo("The listener %s uses %s: without a login, its clients would have full access until `cpnode access on`.", l.Name, l.Protocol)
	return l
}

// authenticates reports whether every client of an imported listener has a principal.
func (m *importer) authenticates(l ops.Listener) bool {
	return l.RequiresSASL() || l.UsesTLS() && m.Settings["tls.client.auth"] == "required"
}

func (m *importer) addItem(key, item string) {
	m.Settings[key] = strings.TrimPrefix(m.Settings[key]+","+item, ",")
}

// clientListeners leaves out those of the controllers. That between brokers stays, since clients often use it too.
func (m *importer) clientListeners() ([]ops.Listener, error) {
	all, err := m.namedAddresses("listeners", "PLAINTEXT://"+net.JoinHostPort(m.from.Get("host.name"), cmp.Or(m.from.Get("port"), "9092")))
	if m.from.Get("listeners") == "" {
		m.handled["host.name"], m.handled["port"] = "", ""
	}
	all = slices.DeleteFunc(all, func(l ops.Listener) bool { return slices.Contains(m.controllerListeners(), l.Name) })
	protocols := map[string]string{}
	for _, item := range properties.List(strings.ToUpper(m.from.Get(protocolMapKey))) {
		name, protocol, _ := strings.Cut(item, ":")
		protocols[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
	}
	for i, l := range all {
		all[i].Protocol = cmp.Or(protocols[l.Name], l.Name)
	}
	return all, err
}

func (m *importer) controllerListeners() []string {
	return properties.List(strings.ToUpper(m.from.Get("controller.listener.names") + "," + m.from.Get("control.plane.listener.name")))
}

func (m *importer) namedAddresses(key, fallback string) (all []ops.Listener, err error) {
	for _, item := range properties.List(cmp.Or(m.from.Get(key), fallback)) {
		name, addr, _ := strings.Cut(item, "://")
		if _, _, err := net.SplitHostPort(addr); err != nil || strings.ContainsAny(item, `${} #"'`) {
			return nil, fmt.Errorf("%s: must be NAME://host:port,... without quotes, variables or a comment on its line", key)
		}
		all = append(all, ops.Listener{Name: strings.ToUpper(name), Addr: addr})
	}
	return all, nil
}

// sslKey is the key that sets an ssl.* setting for a listener.
func (m *importer) sslKey(l ops.Listener, name string) string {
	if own := "listener.name." + strings.ToLower(l.Name) + "." + name; m.from.Get(own) != "" {
		return own
	}
	return name
}

// clientAuth is whether a listener asks for client certificates, and the key that says so. A value that cannot be read,
// such as a variable, counts as required.
func (m *importer) clientAuth(l ops.Listener) (value, key string) {
	key = m.sslKey(l, "ssl.client.auth")
	value = cmp.Or(strings.ToLower(m.from.Get(key)), "none")
	switch {
	case !l.UsesTLS(), l.RequiresSASL() && key == "ssl.client.auth": // Kafka applies only a listener's own key to SASL_SSL
		return "none", key
	case value == "none", value == "requested":
		return value, key
	}
	return "required", key
}

// withOneTrustStore leaves out the listeners that trust other CAs than the first one that asks for client certificates.
// All listeners share one CA file here, so each would admit the clients of the other.
func (m *importer) withOneTrustStore(all []ops.Listener) (kept []ops.Listener) {
	var first, trusted string
	for _, l := range all {
		auth, _ := m.clientAuth(l)
		store := m.from.Get(m.sslKey(l, "ssl.truststore.location"), m.sslKey(l, "ssl.truststore.certificates"))
		switch {
		case auth == "none":
		case first == "":
			first, trusted = l.Name, store
		case store != trusted:
			m.todo("The listener %s is left out: its trust store is not that of %s, and all TLS listeners share tls.client.ca.file.",
				l.Name, first)
			continue
		}
		kept = append(kept, l)
	}
	return kept
}

// importTLS reports whether the listeners can be served as safely as Kafka serves them. They share one certificate
// here, and one setting for client certificates: the strictest.
func (m *importer) importTLS(secure []ops.Listener) bool {
	auth, authKey, asker := "none", "ssl.client.auth", secure[0]
	for _, l := range secure {
		if value, key := m.clientAuth(l); value == "required" || value == "requested" && auth == "none" {
			auth, authKey, asker = value, key, l
		}
	}
	storeKey, trustKey := m.sslKey(secure[0], "ssl.keystore.location"), m.sslKey(asker, "ssl.truststore.location")
	files := keyfiles.Files{CertFile: cmp.Or(m.Settings["tls.cert.file"], m.from.Get(storeKey)),
		KeyFile: cmp.Or(m.Settings["tls.key.file"], m.from.Get(storeKey))}
	flags := "--tls.cert.file and --tls.key.file"
	if auth != "none" {
		files.CAFile, flags = cmp.Or(m.Settings["tls.client.ca.file"], m.from.Get(trustKey)), "--tls.client.ca.file, "+flags
	}
	if _, err := files.Read(); err != nil || files.CertFile == "" || auth != "none" && files.CAFile == "" {
		for _, l := range secure {
			m.todo("The listener %s (%s) is left out: it needs a certificate and an unencrypted key in PEM files on this machine. "+
				"Convert the key store with `openssl pkcs12 -nodes`, and import again with %s.", l.Name, l.Protocol, flags)
		}
		return false
	}
	m.takeFile("tls.cert.file", storeKey)
	m.takeFile("tls.key.file", storeKey)
	if auth != "none" {
		m.takeFile("tls.client.ca.file", trustKey)
		m.Settings["tls.client.auth"], m.handled[authKey] = auth, ""
		if len(secure) > 1 {
			m.todo("tls.client.auth: %s applies to all TLS listeners, not only to %s.", auth, asker.Name)
		}
	}
	return true
}

func (m *importer) takeFile(key, kafkaKey string) {
	if m.Settings[key] == "" {
		m.Settings[key], m.handled[kafkaKey] = m.from.Get(kafkaKey), ""
	}
}
