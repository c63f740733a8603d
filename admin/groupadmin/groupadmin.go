// Package groupadmin checks a change of a group's config, for the command line and the web UI.
package groupadmin

import (
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
)

// Validate rejects unknown keys and malformed values. It does not check bounds, which depend on the brokers' configuration.
func Validate(group string, set map[string]string, unset []string) error {
	if group == "" {
		return errors.New("the group's id must not be empty")
	}
	for _, key := range unset {
		if _, isSet := set[key]; isSet {
			return fmt.Errorf("%s is both set and unset", key)
		}
	}
	return groupconfig.Validate(set, unset)
}
