package server

import (
	"cmp"
	"context"
	"strings"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/broker/browse"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server/internal/export"
	"github.com/cpnode/cpnode/server/internal/schemaview"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/store"
)

// maxProblemBytes keeps a report of usage within a heartbeat.
const maxProblemBytes = 512

// addConsole gives the web UI records, groups and configs. All come from this node's state, so they need no leader and no
// broker. Its actions need both.
func (s *Server) addConsole(config *api.ServerConfig) error {
	schemas, err := s.openSchemaView()
	if err != nil {
		return err
	}
	browser := browse.New(s.readState, s.guarded)
	records := browser.Records
	config.Console = &api.Console{
		Records: records, Export: s.exportWith(export.New(records)), Group: s.describeGroup, Configs: s.effectiveConfigs,
		Act: s.newActions(schemas, browser).Act, TableRows: s.firstTableRows(), CheckGroupConfig: s.config.Kafka.CheckGroupConfig,
		GroupTypes: s.groupTypes,
	}
	if schemas != nil {
		config.Console.Schemas = schemas
	}
	if s.schemas != nil {
		config.SchemaRegistry = s.schemas
	}
	return nil
}

// exportWith gives the exporter the topic's partition count, by which `cpnode topic produce` decides whether keys keep their partitions.
func (s *Server) exportWith(exporter *export.Exporter) func(context.Context, *console.RecordsRequest) (*console.Export, error) {
	return func(ctx context.Context, r *console.RecordsRequest) (*console.Export, error) {
		t, err := s.plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: r.Topic}, api.Stale())
		if err != nil {
			return nil, err
		}
		return exporter.Export(ctx, r, int(t.Partitions)) // the search reports a missing topic
	}
}

// openSchemaView returns the other registry that is configured, or else this node's. It returns nil if there is neither.
func (s *Server) openSchemaView() (*schemaview.View, error) {
	client, err := s.config.SchemaRegistry.openUIClient()
	switch {
	case client != nil:
		s.onClose(func() error {
			client.Close()
			return nil
		})
		return schemaview.OfOther(client, s.plane.Guard()), nil
	case s.schemas != nil:
		return schemaview.OfOwn(s.schemas.Handler), err
	}
	return nil, err
}

// effectiveConfigs has the defaults of this node's broker. It is empty for a topic that does not exist.
func (s *Server) effectiveConfigs(ctx context.Context, r *console.Subject) ([]console.Config, error) {
	switch kafka := s.kafka.Load(); {
	case r.Topic != "":
		t, err := s.plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: r.Topic}, api.Stale())
		if err != nil || t.Error != ops.None {
			return []console.Config{}, err
		}
		return s.topicConfig(&t.TopicInfo), nil
	case r.GroupID != nil:
		return s.groupConfig(*r.GroupID)
	case kafka != nil:
		return kafka.EffectiveConfig(), nil
	}
	return []console.Config{}, nil
}

// topicConfig marks the keys that a topic sets in vain. The brokers of a classic topic act on all keys.
func (s *Server) topicConfig(t *ops.TopicInfo) []console.Config {
	configs := s.config.Kafka.EffectiveTopicConfig(t)
	for i, c := range configs {
		if _, isSet := t.Config[c.Name]; isSet && t.Origin != store.OriginClassic.String() {
			configs[i].NoEffect = topicadmin.NoEffect(c.Name, c.Value)
		}
	}
	return configs
}

// groupConfig has the keys that are set, and the defaults that apply to the group's type. A group that does not exist has all.
func (s *Server) groupConfig(id string) (configs []console.Config, _ error) {
	set, groupType, err := s.readGroupConfig(id)
	for _, c := range s.config.Kafka.EffectiveGroupConfig(set) {
		key := groupconfig.Find(c.Name)
		_, isSet := set[c.Name]
		if isSet {
			c.NoEffect = key.NoEffect(groupType)
		}
		if isSet || groupType == "" || key.GroupType == groupType { // the page must be able to remove any key that is set
			configs = append(configs, c)
		}
	}
	return append([]console.Config{}, configs...), err // never null in JSON
}

// readGroupConfig returns the keys that a group sets, and the group's type, which is empty if the group does not exist.
func (s *Server) readGroupConfig(id string) (set map[string]string, groupType groupconfig.GroupType, _ error) {
	err := s.readState(func(tx *store.ReadTx) (err error) {
		set, err = tx.GroupConfig(id)
		return err
	})
	g, inspectErr := group.Inspect(s.readState, id)
	if g != nil {
		groupType = groupconfig.GroupType(g.Type)
	}
	return set, groupType, cmp.Or(err, inspectErr)
}

func (s *Server) groupTypes(id string) (*console.GroupTypes, error) {
	set, groupType, err := s.readGroupConfig(id)
	if err != nil {
		return nil, err
	}
	return &console.GroupTypes{Actual: groupType, Configured: groupconfig.TypesOf(set)}, nil
}

func (s *Server) readState(fn func(*store.ReadTx) error) error {
	_, err := s.node.View(context.Background(), raftnode.ReadOptions{Level: raftnode.Stale}, fn)
	return err
}

func (s *Server) describeGroup(id string) (*console.Group, error) {
	g, err := group.Inspect(s.readState, id)
	if g == nil {
		return &console.Group{Members: []console.Member{}}, err
	}
	shown := &console.Group{Type: g.Type, State: g.State, ProtocolType: g.ProtocolType,
		Assignor: g.Assignor, Epoch: g.Epoch, BrokerID: g.BrokerID,
		Members: []console.Member{}, MemberCount: len(g.Members), NotReady: g.NotReady, TopologyTopics: g.TopologyTopics}
	if g.Type == ops.ShareGroupType {
		if shown.DeadLetters, err = s.deadLettersOf(id, len(g.Members)); err != nil {
			return nil, err
		}
	}
	for _, m := range g.Members {
		member := console.Member{
			ID: m.ID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost, Assigned: []console.Assignment{},
		}
		for _, t := range m.Partitions {
			if len(t.Partitions) > 0 {
				member.Assigned = append(member.Assigned, console.Assignment{Topic: t.Topic, Partitions: t.Partitions})
			}
		}
		if g.Type == ops.StreamsGroupType {
			member.Tasks = &console.MemberTasks{Active: shownTasks(m.ActiveTasks), Standby: shownTasks(m.StandbyTasks)}
			member.Tasks.ProcessID = m.ProcessID
		}
		shown.Members = append(shown.Members, member)
	}
	return shown, nil
}

func shownTasks(tasks []group.Tasks) []console.Tasks {
	shown := []console.Tasks{}
	for _, t := range tasks {
		shown = append(shown, console.Tasks(t))
	}
	return shown
}

// measureUsage starts the meter, and returns the source of this process's reports.
func (h *host) measureUsage(member storehealth.Member) func() console.Usage {
	h.background(h.meter.Run)
	source := h.probeSource(member)
	kind := h.config.ObjectStore.Type
	if h.config.Objects != nil {
		kind = "embedded"
	}
	isOtherS3 := kind == objectstore.TypeS3 && !h.config.ObjectStore.S3.IsAWS()
	return func() console.Usage {
		usage, problem := h.meter.Report(), member.StoreReport().Problem
		usage.Store, usage.StoreProblem = kind, strings.ToValidUTF8(problem[:min(len(problem), maxProblemBytes)], "")
		usage.StoreIsOtherS3 = isOtherS3
		usage.Source = source()
		if kafka := h.kafka.Load(); kafka != nil {
			usage.Flows = kafka.Flows()
		}
		return usage
	}
}
