package catalog

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/records"
	"github.com/cpnode/cpnode/registry/internal/refusal"
)

// versionProperty holds a version's own number, in subjects whose clients have asked for that.
const versionProperty = "confluent:version"

// describedBy returns those of a subject's versions that have the candidate's metadata and rules. Clients that know nothing of
// these send none, and find any version, but first one without metadata. The caller must own the slice.
func describedBy(x *index.Index, subject string, c Candidate, versions []*index.Version) []*index.Version {
	if c.Metadata == nil && c.RuleSet == nil {
		with := slices.DeleteFunc(slices.Clone(versions), func(v *index.Version) bool { return v.Metadata == nil })
		return append(with, slices.DeleteFunc(versions, func(v *index.Version) bool { return v.Metadata != nil })...) // the last one wins
	}
	config := EffectiveConfig(x, subject)
	asked := records.MergeMetadata(c.Metadata)
	configured := records.MergeMetadata(config.DefaultMetadata, c.Metadata, config.OverrideMetadata)
	_, asksForVersion := asked.Properties[versionProperty]
	wanted := [][]byte{asked.Encode(), configured.Encode()}
	return slices.DeleteFunc(versions, func(v *index.Version) bool {
		stored := records.MergeMetadata(v.Metadata)
		if !asksForVersion {
			delete(stored.Properties, versionProperty)
		}
		encoded := stored.Encode()
		hasMetadata := c.Metadata == nil || slices.ContainsFunc(wanted, func(w []byte) bool { return bytes.Equal(w, encoded) })
		return !hasMetadata || c.RuleSet != nil && !records.SameRules(c.RuleSet, v.RuleSet)
	})
}

// metadataOfNext returns that of a subject's next version. A candidate without any inherits the latest version's.
func metadataOfNext(config records.Config, c Candidate, live []*index.Version) records.Metadata {
	own := c.Metadata
	if own == nil && !c.ClearsMetadata && len(live) > 0 {
		own = live[len(live)-1].Metadata
	}
	return records.MergeMetadata(config.DefaultMetadata, own, config.OverrideMetadata)
}

// newMetadata is metadataOfNext for a version that is stored. An import keeps the metadata that it comes with.
func (r *Registration) newMetadata(x *index.Index, live []*index.Version, version int32) ([]byte, error) {
	if r.ID != 0 {
		return records.MergeMetadata(r.Metadata).Encode(), nil
	}
	number := strconv.Itoa(int(version))
	if asked := records.MergeMetadata(r.Metadata).Properties[versionProperty]; !slices.Contains([]string{"", "0", "-1", number}, asked) {
		return nil, refusal.InvalidSchema.Errorf("metadata: %s is %.20q, but the next version is %s", versionProperty, asked, number)
	}
	m := metadataOfNext(EffectiveConfig(x, r.Subject), r.Candidate, live)
	if _, isNumbered := m.Properties[versionProperty]; isNumbered {
		m.Properties[versionProperty] = number
	}
	return m.Encode(), nil
}

// inSameGroup returns those of a subject's live versions that a candidate must be compatible with.
func inSameGroup(config records.Config, c Candidate, live []*index.Version) []*index.Version {
	if config.Group == "" {
		return live
	}
	group := metadataOfNext(config, c, live).Properties[config.Group]
	return slices.DeleteFunc(slices.Clone(live), func(v *index.Version) bool {
		return records.MergeMetadata(v.Metadata).Properties[config.Group] != group
	})
}

// hasRules reports whether a subject's next version would get rules from its latest version or its configuration.
func hasRules(config records.Config, live []*index.Version) bool {
	return len(live) > 0 && live[len(live)-1].RuleSet != nil || config.DefaultRuleSet != nil || config.OverrideRuleSet != nil
}

// LatestWith returns the highest version of a subject whose metadata has all of these properties.
func LatestWith(x *index.Index, subject string, properties map[string]string, f Filter) (*index.Version, error) {
	versions, err := Versions(x, subject, f)
	if err != nil {
		return nil, err
	}
	for _, v := range slices.Backward(versions) {
		if hasAll(records.MergeMetadata(v.Metadata).Properties, properties) {
			return v, nil
		}
	}
	return nil, refusal.SchemaNotFound.Errorf("Schema not found")
}

func hasAll(properties, wanted map[string]string) bool {
	for key, value := range wanted {
		if have, isSet := properties[key]; !isSet || have != value {
			return false
		}
	}
	return true
}
