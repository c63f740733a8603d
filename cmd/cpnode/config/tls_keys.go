package config

import "github.com/cpnode/cpnode/server"

var tlsKeys = []Key{
	{"https.addr", true, func(c *Config) value { return address(&c.HTTPSAddr, true) },
		"Address to serve HTTP over TLS on, beside http.addr; empty: none."},
	{"https.advertise", true, func(c *Config) value { return address(&c.HTTPSAdvertise, true) },
		"What http.advertise is to http.addr."},
	{"kafka.tls.listen.addr", false, func(c *Config) value { return address(&c.KafkaTLSAddr, true) },
		"Address to serve Kafka's clients over TLS on, beside kafka.listen.addr or without it; empty: none."},
	{"kafka.tls.advertised.addr", false, func(c *Config) value { return address(&c.Kafka.TLSAdvertisedAddr, true) },
		"Where Kafka's clients that come over TLS are told to find this node; empty: the address it serves them on."},
	{"tls.cert.file", false, func(c *Config) value { return path(&c.TLS.CertFile) },
		"Certificate in PEM that clients are shown, with the names that they dial, followed by any intermediate authorities. Read again when it changes."},
	{"tls.key.file", false, func(c *Config) value { return path(&c.TLS.KeyFile) },
		"Its key in PEM, without a password."},
	{"tls.client.ca.file", false, func(c *Config) value { return path(&c.TLS.ClientCAFile) },
		"Authorities in PEM that the certificates of clients are from. Read again when it changes."},
	{"tls.client.auth", false, func(c *Config) value {
		return oneOf(&c.TLS.ClientAuth, server.ClientAuthNone, server.ClientAuthRequested, server.ClientAuthRequired)
	},
		"Whether clients are asked for a certificate. With requested they may come without one, but not with a bad one."},
}
