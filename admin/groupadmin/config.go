// Package groupadmin plans and applies changes of groups: their configs, their offsets and their deletion. The command line,
// `cpnode apply` and the web UI render the plans. See ../DESIGN.md.
package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// ConfigStore is where a plan reads and writes the configs of groups. [OverKafka] needs permissions on one group, and [PlaneStore] serves
// many groups with permissions on the cluster.
type ConfigStore interface {
	// Config returns the keys that a group sets, and the effective values, if it knows them.
	Config(ctx context.Context, id string) (own, effective map[string]string, _ error)
	// GroupType is empty for a group that does not exist.
	GroupType(ctx context.Context, id string) (groupconfig.GroupType, error)
	// TopicConfig returns an error that wraps kafkaclient.ErrNoTopic for a topic that does not exist.
	TopicConfig(ctx context.Context, name string) (map[string]string, error)
	// Check returns why the brokers reject a change, or an error with the code Unchecked.
	Check(ctx context.Context, c *ConfigChange) error
	Write(ctx context.Context, c *ConfigChange) error
}

// ConfigChange is the plan to change a group's config.
type ConfigChange struct {
	Group   string `json:"group_id"`
	Applied bool   `json:"applied"`
	// Keys omits the keys that already have the requested state.
	Keys []KeyChange `json:"changes"`

	review.Review `json:"-"`
	// Before has the keys that the group sets before the change.
	Before map[string]string `json:"-"`
}

// KeyChange is the change of one key.
type KeyChange struct {
	Name     string  `json:"name"`
	Value    string  `json:"value"`     // the effective value before the change
	NewValue *string `json:"new_value"` // nil if the key returns to its default
}

// split returns the keys that the change sets, and those that it unsets.
func (c *ConfigChange) split() (set map[string]string, unset []string) {
	set = map[string]string{}
	for _, k := range c.Keys {
		if k.NewValue == nil {
			unset = append(unset, k.Name)
		} else {
			set[k.Name] = *k.NewValue
		}
	}
	return set, unset
}

// Validate makes the checks of PlanConfig that need no cluster.
func Validate(group string, set map[string]string, unset []string) error {
	set = groupconfig.ParseConfig(set)
	if group == "" {
		return review.Noticef(review.Invalid, "the group's id must not be empty")
	}
	if err := groupconfig.Validate(set, unset); err != nil {
		return review.Noticef(review.Invalid, "%v", err)
	}
	for _, key := range unset {
		if _, isSet := set[key]; isSet {
			return review.Noticef(review.Invalid, "%s is both set and unset", key)
		}
	}
	return nil
}

// PlanConfig plans a change of the config of a group, which need not exist. The values of set may have units.
func PlanConfig(ctx context.Context, configs ConfigStore, group string, set map[string]string, unset []string) (*ConfigChange, error) {
	if err := Validate(group, set, unset); err != nil {
		return nil, err
	}
	own, effective, err := configs.Config(ctx, group)
	if err != nil {
		return nil, err
	}
	c := &ConfigChange{Group: group, Before: own, Keys: diffConfig(own, effective, groupconfig.ParseConfig(set), unset)}
	if len(c.Keys) == 0 {
		return c, nil
	}
	switch err := configs.Check(ctx, c); {
	case review.HasCode(err, review.Unchecked):
		c.Warn(review.Unchecked, err.Error())
	case err != nil:
		return nil, err
	}
	groupType, err := configs.GroupType(ctx, group)
	if err != nil {
		c.Warnf(review.Unchecked, "whether the keys apply to the type of group %s was not checked: %v", safetext.Name(group), err)
	}
	c.warnOfNoEffect(groupType)
	if groupconfig.DeadLetterTopic.NoEffect(groupType) == "" {
		c.reviewDeadLetterTopic(ctx, configs)
	}
	return c, ctx.Err()
}

func diffConfig(own, effective, set map[string]string, unset []string) []KeyChange {
	keys := []KeyChange{}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if value, isSet := own[name]; !isSet || value != set[name] {
			keys = append(keys, KeyChange{name, effective[name], new(set[name])})
		}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(unset))) {
		if value, isSet := own[name]; isSet {
			keys = append(keys, KeyChange{name, value, nil})
		}
	}
	return keys
}

func (c *ConfigChange) warnOfNoEffect(groupType groupconfig.GroupType) {
	for _, k := range c.Keys {
		if reason := groupconfig.Find(k.Name).NoEffect(groupType); reason != "" && k.NewValue != nil {
			c.Warnf(review.NoEffect, "%s has no effect on group %s: %s", k.Name, safetext.Name(c.Group), reason)
		}
	}
}

// reviewDeadLetterTopic adds a loss if the change removes the dead-letter topic, and a warning if the new topic accepts no records.
func (c *ConfigChange) reviewDeadLetterTopic(ctx context.Context, configs ConfigStore) {
	i := slices.IndexFunc(c.Keys, func(k KeyChange) bool { return k.Name == groupconfig.DeadLetterTopic.Name })
	if i < 0 {
		return
	}
	group := safetext.Name(c.Group)
	topic := *cmp.Or(c.Keys[i].NewValue, new(""))
	if topic == "" {
		if c.Keys[i].Value != "" {
			c.AddLoss(review.DeadLetterLoss,
				"Without a dead-letter topic, group "+group+" drops failed records, including those that are waiting for that topic now.")
		}
		return
	}
	config, err := configs.TopicConfig(ctx, topic)
	warn := func(code review.Code, problem string) {
		c.Warnings = append(c.Warnings, c.waitWarning(code, topic, problem))
	}
	switch {
	case errors.Is(err, kafkaclient.ErrNoTopic):
		warn(review.DeadLetterTopicMissing, "does not exist")
	case err != nil:
		c.Warnf(review.Unchecked, "the dead-letter topic %s was not checked: %v", topic, err)
	case !topicconfig.DeadLetterEnable.Of(config):
		warn(review.DeadLetterTopicDisabled, "does not accept dead-letter records")
	}
}

func (c *ConfigChange) waitWarning(code review.Code, topic, problem string) review.Notice {
	text := "failed records of group " + safetext.Name(c.Group) + " will wait, because the dead-letter topic " + topic + " " + problem
	return review.Notice{Code: code, Text: text, Subject: topic}
}

// CheckTrash corrects the warning of a missing dead-letter topic if that topic can be restored. Only a node knows the trash, so a
// ConfigStore cannot report it. isInTrash is called only for a missing topic.
func (c *ConfigChange) CheckTrash(isInTrash func(topic string) bool) {
	for i, n := range c.Warnings {
		if n.Code == review.DeadLetterTopicMissing && isInTrash(n.Subject) {
			c.Warnings[i] = c.waitWarning(review.DeadLetterTopicInTrash, n.Subject, "is in the trash")
		}
	}
}

// concurrentWrites lets the leader commit the configs of several groups with one flush of its log.
const concurrentWrites = 32

// ApplyConfigs makes the changes, and sets Applied in each change that it has made. It starts no write after the first failure.
func ApplyConfigs(ctx context.Context, configs ConfigStore, changes ...*ConfigChange) error {
	writes, failed := errgroup.WithContext(ctx)
	writes.SetLimit(concurrentWrites)
	var uncertain atomic.Int32
	for _, c := range changes {
		if failed.Err() != nil {
			break
		}
		writes.Go(func() error {
			err := configs.Write(ctx, c) // not canceled by another failure, so that its outcome is known
			c.Applied = err == nil
			if err != nil && !review.IsRejection(err) {
				uncertain.Add(1)
			}
			return err
		})
	}
	if err := writes.Wait(); err != nil {
		return review.Uncertain(err, int(uncertain.Load()))
	}
	if slices.ContainsFunc(changes, func(c *ConfigChange) bool { return !c.Applied }) {
		return ctx.Err()
	}
	return nil
}
