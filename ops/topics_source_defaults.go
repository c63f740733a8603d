package ops

import (
	"maps"
	"slices"
	"strconv"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// The copy of a topic inherits the defaults of its source's brokers. If they were its own configs, a declarative tool would remove
// them, because its declaration lacks them.

// checkSourceDefaults returns an INVALID_REQUEST error for defaults that no migration sends. field is their path in the request.
func (t CreateTopic) checkSourceDefaults(field string) error {
	if len(t.SourceDefaults) > 0 && !t.isCopy() {
		return invalid(field, "applies only to a migrated topic: set source_cluster_id, or use config")
	}
	if err := checkConfig(field, t.SourceDefaults); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(t.SourceDefaults)) {
		if !topicconfig.Find(name).Migrates() {
			return invalid(field+"["+strconv.Quote(name)+"]", "cannot be inherited: use config")
		}
	}
	return nil
}

// mayInheritCompaction reports whether the request can give the topic a cleanup.policy with compact that it does not name in Config.
func (t CreateTopic) mayInheritCompaction(tx *store.ReadTx) (bool, error) {
	if t.isCopy() || !slices.Contains(t.Unset, topicconfig.CleanupPolicy.Name) {
		return HasCleanupPolicy(t.SourceDefaults, topicconfig.PolicyCompact), nil
	}
	row, _, err := tx.Topic(t.TopicID)
	return HasCleanupPolicy(row.Defaults, topicconfig.PolicyCompact), err
}

// inheritFromSource replaces t.Defaults and t.Inherited, and returns the keys to set and to unset in t.Config.
func inheritFromSource(t *store.Topic, request *CreateTopic) (set map[string]string, unset []string) {
	set = map[string]string{}
	maps.Copy(set, request.Config)
	var inherited []string
	for _, key := range slices.Sorted(maps.Keys(request.SourceDefaults)) {
		_, sets := request.Config[key]
		_, has := t.Config[key]
		staysOwn := has && !slices.Contains(t.Inherited, key) && !slices.Contains(request.Unset, key)
		if !sets && !staysOwn {
			inherited = append(inherited, key)
			set[key] = request.SourceDefaults[key]
		}
	}
	unset = slices.DeleteFunc(slices.Concat(request.Unset, t.Inherited), func(key string) bool {
		_, sets := set[key]
		return sets
	})
	t.Defaults = request.SourceDefaults
	t.Inherited = inherited
	return set, unset
}
