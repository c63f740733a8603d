package topicadmin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/admin/schemaadmin"
	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Request is the state that a user wants a topic to have.
type Request struct {
	Name string
	// Partitions is the total number. Zero keeps the partitions of an existing topic.
	Partitions int32
	// Config has the keys to set. Times and sizes may have units.
	Config map[string]string
	// Unset has the keys of an existing topic that return to their defaults.
	Unset []string
	// ID and ReplicationFactor apply to a new topic, and are optional.
	ID                store.TopicID
	ReplicationFactor int16
}

// Validate makes the checks that need no cluster.
func (r *Request) Validate() error {
	if illegal := ops.CheckTopicName(r.Name); illegal != nil {
		return review.Noticef(review.IllegalName, "%s: %.300q", illegal.Message, r.Name)
	}
	return ValidateConfig(ParseConfig(r.Config), r.Unset)
}

// Change is the plan to create or alter a topic.
type Change struct {
	review.Review
	// Topic is the request for the control plane.
	Topic ops.CreateTopic
	// Before is nil for a new topic.
	Before *ops.TopicInfo
	// Keys has each requested key, in order.
	Keys []KeyChange
	// LostRecords is the estimate, or the upper bound, in the loss with the code RetentionLoss.
	LostRecords int64

	// Apply sets Applied, Result, and FollowUps, which are the warnings that no check could give beforehand.
	Applied   bool
	Result    ops.CreatedTopic
	FollowUps []review.Notice
}

// KeyChange is the change of one config key. From and To are effective values.
type KeyChange struct {
	Name, From, To string
	// Unset means that the key returns to its default. Unchanged means that the topic already has the requested state.
	Unset, Unchanged bool
}

// KeepsLess reports whether the new value lets the topic retain fewer records, whatever records the topic has today.
func (k KeyChange) KeepsLess() bool { return keepsLess(k.Name, k.From, k.To) }

// Grows reports whether the change adds partitions to an existing topic.
func (c *Change) Grows() bool {
	return c.Before != nil && int64(c.Topic.NumPartitions) > c.Before.Partitions
}

// changedConfig returns the new value of each key that changes.
func (c *Change) changedConfig() map[string]string {
	config := map[string]string{}
	for _, k := range c.Keys {
		if !k.Unchanged {
			config[k.Name] = k.To
		}
	}
	return config
}

// PlanCreate plans a new topic. The topic gets an id of its own, so the plan can never change a topic that was created meanwhile.
func (p *Planner) PlanCreate(ctx context.Context, r Request) (*Change, error) {
	if err := r.Validate(); err != nil {
		return nil, err
	}
	if r.Partitions < 1 {
		return nil, review.Noticef(review.Invalid, "partitions: must be at least 1")
	}
	c := &Change{Topic: ops.CreateTopic{
		TopicID: cmp.Or(r.ID, NewID()), TopicName: r.Name, NumPartitions: r.Partitions, Config: ParseConfig(r.Config),
		ReplicationFactor: r.ReplicationFactor,
	}}
	for _, name := range slices.Sorted(maps.Keys(c.Topic.Config)) {
		c.Keys = append(c.Keys, KeyChange{Name: name, To: c.Topic.Config[name]})
	}
	p.warnOfNameInTrash(ctx, c)
	p.reviewConfig(ctx, c, &ops.TopicInfo{})
	return c, nil
}

// PlanRepeatedCreate plans the creation of a topic that already exists with the requested config. The plan adds the missing partitions,
// and warns of the requested keys that do not work.
func (p *Planner) PlanRepeatedCreate(ctx context.Context, have *ops.TopicInfo, r Request) (*Change, error) {
	c, err := p.PlanAlter(ctx, have, Request{Partitions: max(r.Partitions, int32(have.Partitions))})
	if err != nil {
		return nil, err
	}
	for _, k := range diffConfig(have, ParseConfig(r.Config), nil) {
		c.warnOfNoEffect(have, k)
		if asksForCompaction(k) {
			c.Warnings = append(c.Warnings, notCompactedWarnings(have)...)
		}
	}
	return c, nil
}

// PlanAlter plans a change of an existing topic. It makes no request if the topic already has the requested state.
func (p *Planner) PlanAlter(ctx context.Context, have *ops.TopicInfo, r Request) (*Change, error) {
	config := ParseConfig(r.Config)
	if err := ValidateConfig(config, r.Unset); err != nil {
		return nil, err
	}
	if r.Partitions != 0 && int64(r.Partitions) < have.Partitions {
		return nil, review.Noticef(review.FewerPartitions, "topic %s has %s, not %d, and none can be removed",
			have.TopicName, words.Counted(have.Partitions, "partition"), r.Partitions)
	}
	c := &Change{Before: have, Keys: diffConfig(have, config, r.Unset)}
	c.Topic = ops.CreateTopic{TopicID: have.TopicID, TopicName: have.TopicName, NumPartitions: r.Partitions, Config: map[string]string{}}
	if err := c.requestKeys(); err != nil {
		return nil, err
	}
	changed := c.changedConfig()
	if len(changed) == 0 && !c.Grows() {
		return c, nil
	}
	if err := checkSchemasTopic(have, changed); err != nil {
		return nil, err
	}
	if err := p.reviewRecords(ctx, c); err != nil {
		return nil, err
	}
	if _, changes := changed[topicconfig.DeadLetterEnable.Name]; changes && !topicconfig.DeadLetterEnable.Of(changed) {
		p.warnOfDeadLetters(ctx, &c.Review, have)
	}
	c.Warn(review.TableChange, tableChangeWarnings(ctx, p.Plane, have, changed)...)
	p.reviewConfig(ctx, c, have)
	return c, nil
}

// diffConfig compares the requested keys with a topic's config. An unset key returns to the default that the topic was created with,
// which may differ from the nodes' current default.
func diffConfig(have *ops.TopicInfo, set map[string]string, unset []string) (keys []KeyChange) {
	names := slices.AppendSeq(slices.Clone(unset), maps.Keys(set))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		key := topicconfig.Find(name)
		k := KeyChange{Name: name, From: key.Text(have.Config), To: set[name], Unset: slices.Contains(unset, name)}
		_, isSet := have.Config[name]
		hasRequestedSource := isSet
		if k.Unset {
			k.To = key.Text(have.Defaults)
			hasRequestedSource = !isSet || slices.Contains(have.Inherited, name)
		}
		k.Unchanged = k.From == k.To && (hasRequestedSource || key.Fixed)
		keys = append(keys, k)
	}
	return keys
}

// requestKeys puts the keys into the request. It omits a value that the topic already sets, since table.enable needs more permissions.
func (c *Change) requestKeys() error {
	for _, k := range c.Keys {
		switch isFixed := topicconfig.Find(k.Name).Fixed; {
		case isFixed && !k.Unchanged:
			return review.Noticef(review.FixedKey, "%s of an existing topic cannot be changed from %s", k.Name, k.From)
		case isFixed:
		case k.Unset:
			c.Topic.Unset = append(c.Topic.Unset, k.Name)
		case !k.Unchanged || slices.Contains(c.Before.Inherited, k.Name):
			c.Topic.Config[k.Name] = k.To
		}
	}
	return nil
}

// reviewConfig adds the warnings that new and existing topics share. have is empty for a new topic.
func (p *Planner) reviewConfig(ctx context.Context, c *Change, have *ops.TopicInfo) {
	name := c.Topic.TopicName
	changed := c.changedConfig()
	for _, k := range c.Keys {
		if !k.Unset && !k.Unchanged {
			c.warnOfNoEffect(have, k)
		}
	}
	c.Warn(review.MissingSubject, schemaadmin.ValidationWarnings(ctx, p.Registry, name, have.Config, changed)...)
	c.Warn(review.TableFormat, schemaadmin.TableFormatWarnings(ctx, p.Registry, name, have.Config, changed)...)
	c.Warn(review.TableName, p.tableNameWarnings(ctx, name, changed)...)
	c.Warn(review.TableErasure, p.tableErasureWarnings(ctx, name, changed)...)
}

func (c *Change) warnOfNoEffect(have *ops.TopicInfo, k KeyChange) {
	if reason := NoEffect(k.Name, k.To); reason != "" && have.Origin != store.OriginClassic.String() {
		c.Warnf(review.NoEffect, "%s=%s has no effect: %s", k.Name, k.To, reason)
	}
}
