package serde

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/kafka/clientconfig"
)

const propertyPrefix = "schema.registry."

// ReadConfig reads the keys that Confluent's clients have for their registry from a properties file:
// schema.registry.url, basic.auth.user.info, bearer.auth.token and schema.registry.ssl.*. url, unless empty, replaces
// the file's. If the file names other URLs, nothing of it is used, so that its credentials stay with them.
// path may be empty.
func ReadConfig(path, url string) (Config, error) {
	c := Config{URLs: properties.List(url)}
	if path == "" {
		return c, nil
	}
	file, err := properties.ReadFile(path)
	if err != nil {
		return c, err
	}
	own := properties.List(file.Get(propertyPrefix + "url"))
	if len(own) > 0 && slices.ContainsFunc(c.URLs, func(u string) bool { return !slices.Contains(own, u) }) {
		return c, nil
	}
	if len(c.URLs) == 0 {
		c.URLs = own
	}
	get := func(key string) string { return cmp.Or(file.Get(propertyPrefix+key), file.Get(key)) }
	c.User, c.Password, _ = strings.Cut(get("basic.auth.user.info"), ":")
	c.Token = get("bearer.auth.token")
	c.TLS, err = clientconfig.TLSWithPrefix(file, propertyPrefix)
	if err != nil {
		return c, fmt.Errorf("%s: %s%w", path, propertyPrefix, err)
	}
	return c, nil
}
