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
	// NoEffect explains why a key that is set has no effect on the group. GroupConfig leaves it empty.
	NoEffect string `json:"no_effect,omitempty"`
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

// OwnConfig returns the keys that the group itself sets.
func OwnConfig(settings []GroupSetting) map[string]string {
	config := map[string]string{}
	for _, setting := range settings {
		if setting.Source == SourceGroup {
			config[setting.Name] = setting.Value
		}
	}
	return config
}

// TopicConfig returns the config of a topic, or an error that wraps ErrNoTopic.
func (c *Client) TopicConfig(ctx context.Context, name string) (map[string]string, error) {
	t, err := c.topicAcrossFailover(ctx, name, "describe_configs", false)
	if err != nil {
		return nil, err
	}
	config := c.configOf(ctx, t)
	if len(config) == 0 {
		return nil, denied(kerr.TopicAuthorizationFailed, "describe_configs", name, "")
	}
	return config, nil
}

// AlterGroupConfig sets and unsets keys of a group's config. Other keys keep their values.
func (c *Client) AlterGroupConfig(ctx context.Context, id string, set map[string]string, unset []string, validateOnly bool) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: id}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: new(set[name])})
	}
	for _, name := range unset {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = append(request.Resources, resource)
	request.ValidateOnly = validateOnly
	return c.retry(ctx, nil, func() error {
		response, err := request.RequestWith(ctx, c.kafka)
		if err != nil || len(response.Resources) != 1 {
			return cmp.Or(err, errors.New("the broker's response omits the group"))
		}
		return groupConfigError(id, "alter_configs", response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage)
	})
}
