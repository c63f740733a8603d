package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

// OverKafka returns the ConfigStore that uses the Kafka protocol.
func OverKafka(client *kafkaclient.Client) ConfigStore { return kafkaStore{client} }

type kafkaStore struct{ *kafkaclient.Client }

func (s kafkaStore) Config(ctx context.Context, id string) (own, effective map[string]string, _ error) {
	settings, err := s.GroupConfig(ctx, id)
	if errors.As(err, new(*kafkaclient.DeniedError)) {
		return nil, nil, kafkaclient.GroupDenial("alter_configs", id) // which implies describe_configs
	}
	effective = map[string]string{}
	for _, setting := range settings {
		effective[setting.Name] = setting.Value
	}
	return kafkaclient.OwnConfig(settings), effective, err
}

func (s kafkaStore) Check(ctx context.Context, c *ConfigChange) error {
	set, unset := c.split()
	return s.AlterGroupConfig(ctx, c.Group, set, unset, true)
}

func (s kafkaStore) Write(ctx context.Context, c *ConfigChange) error {
	set, unset := c.split()
	return s.AlterGroupConfig(ctx, c.Group, set, unset, false)
}

// Plane is the control plane, called with the permissions of the user who changes configs.
type Plane interface {
	CheckGroupConfig(context.Context, *console.GroupConfigCheck) error
	ListGroupConfigs(context.Context, *ops.ListGroupConfigsRequest, ...api.Option) (*ops.ListGroupConfigsResponse, error)
	ListGroups(context.Context, *ops.ListGroupsRequest, ...api.Option) (*ops.ListGroupsResponse, error)
	PutGroupConfig(context.Context, *ops.PutGroupConfigRequest, ...api.Option) (*ops.PutGroupConfigResponse, error)
}

// pageRows is the size of a page that every node's limits allow.
const pageRows = 1000

// PlaneStore is the ConfigStore that reads all groups with a few paged requests. Only Write may be called concurrently.
type PlaneStore struct {
	// Configs has the configs of all groups that have one, by group id.
	Configs map[string]map[string]string

	plane       Plane
	topicConfig func(ctx context.Context, name string) (map[string]string, error)
	// types and typesErr are the result of listing the groups, which only a change needs. types is nil until then.
	types    map[string]groupconfig.GroupType
	typesErr error
	verdicts map[string]error // of Check, by the configs that it has compared
}

// LoadConfigs lists the configs of all groups. topicConfig implements [ConfigStore.TopicConfig].
func LoadConfigs(
	ctx context.Context, plane Plane, topicConfig func(context.Context, string) (map[string]string, error),
) (*PlaneStore, error) {
	s := &PlaneStore{Configs: map[string]map[string]string{}, plane: plane, topicConfig: topicConfig, verdicts: map[string]error{}}
	for request := (&ops.ListGroupConfigsRequest{Limit: pageRows}); ; {
		page, err := plane.ListGroupConfigs(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, g := range page.Groups {
			s.Configs[g.GroupID] = g.Config
			request.After = g.GroupID
		}
		if !page.More {
			return s, nil
		}
	}
}

// Config implements ConfigStore. It does not know the brokers' defaults.
func (s *PlaneStore) Config(_ context.Context, id string) (own, effective map[string]string, _ error) {
	return s.Configs[id], s.Configs[id], nil
}

// GroupType implements ConfigStore.
func (s *PlaneStore) GroupType(ctx context.Context, id string) (groupconfig.GroupType, error) {
	if s.types == nil {
		s.types = map[string]groupconfig.GroupType{}
		s.typesErr = s.listTypes(ctx)
	}
	return s.types[id], s.typesErr
}

func (s *PlaneStore) listTypes(ctx context.Context) error {
	for request := (&ops.ListGroupsRequest{BrokerID: -1, Limit: pageRows}); ; {
		page, err := s.plane.ListGroups(ctx, request)
		if err != nil {
			return err
		}
		for _, g := range page.Groups {
			s.types[g.GroupID] = cmp.Or(groupconfig.GroupType(g.Type), groupconfig.Classic)
			request.After = g.GroupID
		}
		if !page.More {
			return nil
		}
	}
}

// TopicConfig implements ConfigStore.
func (s *PlaneStore) TopicConfig(ctx context.Context, name string) (map[string]string, error) {
	return s.topicConfig(ctx, name)
}

// Check queries a node once for each distinct change. put-group-config does not know the brokers' bounds, so it would store a value beyond
// them, which the brokers would then ignore.
func (s *PlaneStore) Check(ctx context.Context, c *ConfigChange) error {
	set, _ := c.split()
	if len(set) == 0 {
		return nil
	}
	key := fmt.Sprintf("%q %q", c.Before, set) // fmt sorts maps
	verdict, isKnown := s.verdicts[key]
	if !isKnown {
		verdict = s.plane.CheckGroupConfig(ctx, &console.GroupConfigCheck{Current: c.Before, Set: set})
		s.verdicts[key] = verdict
	}
	if verdict == nil || ops.HasCode(verdict, ops.InvalidRequest) {
		return verdict
	}
	return review.Noticef(review.Unchecked, "the config of group %s was not checked against the brokers' bounds: %v", c.Group, verdict)
}

// Write implements ConfigStore.
func (s *PlaneStore) Write(ctx context.Context, c *ConfigChange) error {
	set, unset := c.split()
	_, err := s.plane.PutGroupConfig(ctx, &ops.PutGroupConfigRequest{GroupID: c.Group, Config: set, Unset: unset})
	return err
}
