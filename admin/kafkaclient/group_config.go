package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
)

// The values of GroupSetting.Source.
const (
	SourceGroup   = "group"
	SourceBroker  = "broker"
	SourceDefault = "default"
)

// GroupSetting is the effective value of one key of a group's config.
type GroupSetting struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Source string `json:"source"`
}

// GroupConfig returns all keys of a group's config, sorted by name. The group need not exist.
func (c *Client) GroupConfig(ctx context.Context, id string) ([]GroupSetting, error) {
	return acrossFailover(ctx, func() ([]GroupSetting, error) { return c.describeGroupConfig(ctx, id) })
}

func (c *Client) describeGroupConfig(ctx context.Context, id string) ([]GroupSetting, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: id}}
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil || len(response.Resources) != 1 {
		return nil, cmp.Or(err, errors.New("the broker did not describe the group's config"))
	}
	resource := &response.Resources[0]
	if err := groupConfigError(id, "describe_configs", resource.ErrorCode, resource.ErrorMessage); err != nil {
		return nil, err
	}
	settings := []GroupSetting{}
	for _, entry := range resource.Configs {
		setting := GroupSetting{Name: entry.Name, Value: *cmp.Or(entry.Value, new("")), Source: SourceBroker}
		switch entry.Source {
		case kmsg.ConfigSourceGroupConfig:
			setting.Source = SourceGroup
		case kmsg.ConfigSourceDefaultConfig:
			setting.Source = SourceDefault
		}
		settings = append(settings, setting)
	}
	has := func(key string) bool {
		return slices.ContainsFunc(settings, func(s GroupSetting) bool { return s.Name == key })
	}
	servesStreams := has(groupconfig.StreamsTiming.SessionTimeout.Name)
	for _, key := range groupconfig.All() {
		if servesStreams && key.DescribedOnlyIfSet && !has(key.Name) {
			settings = append(settings, GroupSetting{Name: key.Name, Value: key.Default, Source: SourceDefault})
		}
	}
	slices.SortFunc(settings, func(a, b GroupSetting) int { return strings.Compare(a.Name, b.Name) })
	return settings, nil
}

// brokerError has the message of a broker, and wraps the error code, which decides on a retry.
type brokerError struct {
	code    error
	message string
}

func (e *brokerError) Error() string { return e.message }
func (e *brokerError) Unwrap() error { return e.code }

// groupConfigError prefers the broker's message, which has the key and its bounds.
func groupConfigError(id, permission string, code int16, message *string) error {
	switch err := kerr.ErrorForCode(code); {
	case err == nil:
		return nil
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return GroupDenial(permission, id)
	case message != nil:
		return fmt.Errorf("group %s: %w", safetext.Name(id), &brokerError{err, safetext.Printable(*message)})
	default:
		return fmt.Errorf("group %s: %w", safetext.Name(id), err)
	}
}

// GroupConfigChange is a planned change of a group's config.
type GroupConfigChange struct {
	Group   string `json:"group_id"`
	Applied bool   `json:"applied"`
	// Keys omits the keys that already have the requested state.
	Keys     []KeyChange `json:"changes"`
	Warnings []string    `json:"-"`
	// Loss describes the records that the change makes the group drop, or is empty.
	Loss string `json:"-"`
}

// KeyChange is the change of one key.
type KeyChange struct {
	Name     string  `json:"name"`
	Value    string  `json:"value"`     // the effective value before the change
	NewValue *string `json:"new_value"` // nil if the key returns to its default
}

// PlanGroupConfig has a broker validate a change, and changes nothing. The values of set may have units.
func (c *Client) PlanGroupConfig(ctx context.Context, id string, set map[string]string, unset []string) (*GroupConfigChange, error) {
	set = groupconfig.ParseConfig(set)
	unset = slices.Compact(slices.Sorted(slices.Values(unset)))
	settings, err := c.GroupConfig(ctx, id)
	if errors.As(err, new(*DeniedError)) {
		return nil, GroupDenial("alter_configs", id) // which implies describe_configs
	}
	if err != nil {
		return nil, err
	}
	current := map[string]GroupSetting{}
	for _, setting := range settings {
		current[setting.Name] = setting
	}
	plan := &GroupConfigChange{Group: id, Keys: []KeyChange{}}
	for _, key := range slices.Sorted(maps.Keys(set)) {
		if now := current[key]; now.Source != SourceGroup || now.Value != set[key] {
			plan.Keys = append(plan.Keys, KeyChange{key, now.Value, new(set[key])})
		}
	}
	for _, key := range unset {
		if now := current[key]; now.Source == SourceGroup {
			plan.Keys = append(plan.Keys, KeyChange{key, now.Value, nil})
		}
	}
	if err := c.alterGroupConfig(ctx, plan, true); err != nil {
		return nil, err
	}
	c.checkDeadLetterChange(ctx, plan)
	return plan, nil
}

// checkDeadLetterChange sets the plan's Loss or Warnings if the plan changes the dead-letter topic.
func (c *Client) checkDeadLetterChange(ctx context.Context, plan *GroupConfigChange) {
	i := slices.IndexFunc(plan.Keys, func(k KeyChange) bool { return k.Name == groupconfig.DeadLetterTopic.Name })
	if i < 0 {
		return
	}
	name := *cmp.Or(plan.Keys[i].NewValue, new(""))
	if name == "" {
		if plan.Keys[i].Value != "" {
			plan.Loss = groupconfig.DeadLetterLoss(plan.Group)
		}
		return
	}
	var config topicConfig
	t, err := c.topicAcrossFailover(ctx, name, "describe_configs", false)
	if err == nil {
		config = c.configOf(ctx, t)
	}
	isMissing := errors.Is(err, ErrNoTopic)
	if !isMissing && len(config) == 0 {
		plan.Warnings = append(plan.Warnings,
			fmt.Sprintf("the dead-letter topic %s was not checked, which requires the permission describe_configs on it", name))
	} else if problem := groupconfig.DeadLetterTopicProblem(name, !isMissing, config); problem != "" {
		plan.Warnings = append(plan.Warnings, groupconfig.WaitWarning(problem))
	}
}

// ApplyGroupConfig makes a planned change. Other keys keep their values.
func (c *Client) ApplyGroupConfig(ctx context.Context, plan *GroupConfigChange) error {
	err := c.alterGroupConfig(ctx, plan, false)
	plan.Applied = err == nil
	return err
}

func (c *Client) alterGroupConfig(ctx context.Context, plan *GroupConfigChange, validateOnly bool) error {
	if len(plan.Keys) == 0 {
		return nil
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: plan.Group}
	for _, key := range plan.Keys {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key.Name, Value: key.NewValue}
		if key.NewValue == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, change)
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = append(request.Resources, resource)
	request.ValidateOnly = validateOnly
	return c.retry(ctx, nil, func() error {
		response, err := request.RequestWith(ctx, c.kafka)
		if err != nil || len(response.Resources) != 1 {
			return cmp.Or(err, errors.New("the broker's response omits the group"))
		}
		return groupConfigError(plan.Group, "alter_configs", response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage)
	})
}
