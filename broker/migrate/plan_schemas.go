package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/broker/migrate/internal/records"
	"github.com/cpnode/cpnode/ops"
)

const (
	// schemasTopic is where Confluent's registry, and this cluster's, store their schemas.
	schemasTopic = "_schemas"
	// contextPrefix begins the subjects that lie in a context.
	contextPrefix = ":."
	// maxSchemaVersions bounds the memory of a plan.
	maxSchemaVersions = 1_000_000
)

// planSchemas names the subjects that this cluster's registry does not serve as the source's does.
func (c *Controller) planSchemas(ctx context.Context, plan *api.PlanMigrationResponse, t *admin.Topic) {
	if t == nil || t.Err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, planReadTimeout)
	defer cancel()
	found := subjects{versions: map[string]map[int64]bool{}}
	if err := c.readSubjects(ctx, t, &found); err != nil {
		plan.Unknown = append(plan.Unknown, fmt.Sprintf("the subjects of %s that have contexts or rules: %v", schemasTopic, err))
	}
	for _, name := range slices.Sorted(maps.Keys(found.versions)) {
		versions := found.versions[name]
		if strings.HasPrefix(name, contextPrefix) && len(plan.ContextSubjects) < maxListed {
			plan.ContextSubjects = append(plan.ContextSubjects, name)
		}
		if latest := slices.Max(slices.Collect(maps.Keys(versions))); versions[latest] && len(plan.RuleSubjects) < maxListed {
			plan.RuleSubjects = append(plan.RuleSubjects, name)
		}
	}
}

func (c *Controller) readSubjects(ctx context.Context, t *admin.Topic, into *subjects) error {
	info := &ops.TopicInfo{TopicName: t.Name, Migration: ops.Migration{SourceTopicID: t.ID}}
	for i, p := range t.Partitions {
		cursor := records.NewCursor(records.NewRemote(c.source, info, int32(i)), p.End)
		for offset := p.Start; ; {
			r, err := cursor.Seek(ctx, offset)
			if err != nil {
				return err
			}
			if r == nil {
				break
			}
			if r.Kind == records.Committed {
				into.apply(r.Key(), r.Value())
			}
			if into.count > maxSchemaVersions {
				return fmt.Errorf("only the first %d versions were read", maxSchemaVersions)
			}
			offset = r.Offset + 1
		}
	}
	return nil
}

// subjects has, for each version that is not deleted, whether it has rules.
type subjects struct {
	versions map[string]map[int64]bool
	count    int
}

// apply skips what is no record of a registry, as a registry does.
func (s *subjects) apply(rawKey, rawValue []byte) {
	var key struct {
		KeyType string `json:"keytype"`
		Subject string `json:"subject"`
		Version int64  `json:"version"`
	}
	var value struct {
		Version int64 `json:"version"`
		Deleted bool  `json:"deleted"`
		RuleSet struct {
			Migration []json.RawMessage `json:"migrationRules"`
			Domain    []json.RawMessage `json:"domainRules"`
			Encoding  []json.RawMessage `json:"encodingRules"`
		} `json:"ruleSet"`
	}
	if json.Unmarshal(rawKey, &key) != nil || (rawValue != nil && json.Unmarshal(rawValue, &value) != nil) {
		return
	}
	versions := s.versions[key.Subject]
	if versions == nil {
		versions = map[int64]bool{}
	}
	s.count -= len(versions)
	switch rules := &value.RuleSet; {
	case key.KeyType == "DELETE_SUBJECT":
		maps.DeleteFunc(versions, func(version int64, _ bool) bool { return version <= value.Version })
	case key.KeyType != "SCHEMA":
	case rawValue == nil || value.Deleted:
		delete(versions, key.Version)
	default:
		versions[key.Version] = len(rules.Migration)+len(rules.Domain)+len(rules.Encoding) > 0
	}
	s.count += len(versions)
	s.versions[key.Subject] = versions
	if len(versions) == 0 {
		delete(s.versions, key.Subject)
	}
}
