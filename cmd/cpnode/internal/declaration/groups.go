package declaration

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/admin/groupadmin"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

// Group is an item of the section groups. It declares a group's config; the group itself is created by its first member.
type Group struct {
	Name   string            `yaml:"name"`
	Config map[string]string `yaml:"config"`
}

func (g *Group) resolve() (string, error) {
	if g.Name == "" {
		return "", errors.New("needs name")
	}
	g.Config = groupconfig.ParseConfig(g.Config)
	for _, key := range slices.Sorted(maps.Keys(g.Config)) {
		if g.Config[key] == "" { // as a template writes an unset variable
			return "", fmt.Errorf("config: %s has no value; give it one, or remove the key to leave it unchanged", key)
		}
	}
	if err := wire.Check(&ops.PutGroupConfigRequest{GroupID: g.Name}); err != nil {
		return "", err
	}
	return g.Name, groupadmin.Validate(g.Name, g.Config, nil)
}
