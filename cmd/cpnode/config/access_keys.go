package config

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/cpnode/cpnode/access"
)

var accessKeys = []Key{
	{"super.users", false, func(c *Config) value { return principals(&c.SuperUsers) },
		"Users and subjects of certificates who may do everything, whatever the ACLs say. Give all nodes the same."},
	{"http.allowed.hosts", false, func(c *Config) value { return bind(&c.AllowedHosts, "list", "name,...", asWritten, unchecked) },
		"Names by which http.addr on loopback may be called, as through a proxy; * is any. Addresses, localhost and this machine's name need no entry."},
}

// principals are written as in Kafka, with semicolons between them: the subjects of certificates have commas.
func principals(to *string) value {
	return bind(to, "list", "User:NAME;...", asWritten, func(text string) (string, error) {
		for _, principal := range splitPrincipals(text) {
			if name, ok := strings.CutPrefix(principal, "User:"); !ok || name == "" {
				return "", fmt.Errorf("%q is not User:NAME, several separated by semicolons", principal)
			}
		}
		return text, nil
	})
}

// nextPrincipal is where people, and lists in files, put a comma all the same.
var nextPrincipal = regexp.MustCompile(`,\s*User:`)

func splitPrincipals(text string) []string {
	return split(nextPrincipal.ReplaceAllString(text, ";User:"), ";")
}

// SuperPrincipals is api.EmbeddedConfig.SuperUsers.
func (c *Config) SuperPrincipals() string { return strings.Join(splitPrincipals(c.SuperUsers), ";") }

// Hosts is api.ServerConfig.AllowedHosts, with the names that the node was given for itself.
func (c *Config) Hosts() string {
	return c.AllowedHosts + "," + c.HTTPAddr + "," + c.HTTPAdvertise
}

// HTTPPolicy is how the listeners of HTTP treat the network.
func (c *Config) HTTPPolicy() access.Policy { return policy(c.Insecure || c.HTTPInsecure) }

// KafkaPolicy is how the listeners of Kafka's port treat the network.
func (c *Config) KafkaPolicy() access.Policy { return policy(c.Insecure || c.KafkaInsecure) }

func policy(insecure bool) access.Policy {
	return access.Policy{AskBeyondLoopback: !insecure, TrustNetwork: insecure}
}
