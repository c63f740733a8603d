package config

import (
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/server"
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
		for _, principal := range (&server.Config{SuperUsers: text}).SuperPrincipals() {
			if name, ok := strings.CutPrefix(principal, "User:"); !ok || name == "" {
				return "", fmt.Errorf("%q is not User:NAME, several separated by semicolons", principal)
			}
		}
		return text, nil
	})
}
