package config

import (
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/server"
)

var accessKeys = []Key{
	{"super.users", false, func(c *Config) value { return principals(&c.SuperUsers) },
		"Users, certificate subjects and OAuth groups (Group:NAME) that have all permissions, regardless of ACLs. " +
			"Use the same value on all nodes."},
	{"admin.passwords.dir", false, func(c *Config) value { return path(&c.AdminPasswordsDir) },
		"Directory of password files, each named after its user. The leader ensures that these " +
			"users are administrators and have these passwords."},
	{"broker.passwords.dir", false, func(c *Config) value { return path(&c.BrokerPasswordsDir) },
		"Like admin.passwords.dir, but for the users that stateless brokers authenticate as. These " +
			"users get only cluster_action and alter on the cluster."},
	{"access.initially.on", false, func(c *Config) value { return boolean(&c.AccessInitiallyOn) },
		"Enable access control if the cluster has no users yet, so that a new cluster requires " +
			"authentication from the start. Requires admin.passwords.dir."},
	{"audit.log.enable", false, func(c *Config) value { return boolean(&c.AuditLogEnable) },
		"Write an audit log even without audit.log.file: to audit.log in systemd's $LOGS_DIRECTORY, or else in " +
			"data.dir. A stateless broker uses stdout instead of data.dir."},
	{"audit.log.file", false, func(c *Config) value { return path(&c.AuditLogFile) },
		"File to which the audit log is written as JSON lines, or stdout. Setting this key enables the audit log."},
	{"http.allowed.hosts", false, func(c *Config) value { return bind(&c.AllowedHosts, "list", "name,...", asWritten, unchecked) },
		"Host names accepted without TLS, for example behind a proxy; * allows any. IP addresses, localhost and this " +
			"machine's name are always allowed. On a non-loopback address, the check applies only to anonymous requests."},
}

// principals are written as in Kafka, with semicolons between them: the subjects of certificates have commas.
func principals(to *string) value {
	return bind(to, "list", "User:NAME;...", asWritten, func(text string) (string, error) {
		for _, principal := range (&server.Config{SuperUsers: text}).SuperPrincipals() {
			kind, name, _ := strings.Cut(principal, ":")
			if (kind != "User" && kind != "Group") || name == "" {
				return "", fmt.Errorf("%q is not User:NAME or Group:NAME; separate multiple values with semicolons", principal)
			}
		}
		return text, nil
	})
}
