package ops

import (
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// CreateTopicsRequest creates the missing partitions in `first_partition, num_partitions)`. Use it to create topics, add
// partitions, or complete an interrupted creation. Each topic is created atomically. `config` is merged into the existing
// configuration. The keys in `unset` (feature level 7) are reset to their [defaults. `compact: true` marks an older topic
// for compaction. `replication_factor` (feature level 8) counts only for a new topic.
//
//   - These cases return `INVALID_REQUEST`: a first partition above the partition count, a count over the limit, an illegal
//     name, the zero UUID, an id that belongs to another name or to a classic topic, a topic being deleted, or a change to
//     `diskless.enable` or `remote.storage.enable`.
//   - A `min.compaction.lag.ms` above `max.compaction.lag.ms` returns `INVALID_CONFIG`. An invalid config value, or a key
//     unknown to Kafka other than `diskless.enable`, returns status 400. The control plane acts on `cleanup.policy`,
//     `retention.*`, `diskless.enable`, `remote.storage.enable`, `unclean.leader.election.enable` and the keys of
//     compaction. The Kafka listener acts on a few more.
type CreateTopicsRequest struct {
	Topics []CreateTopic `json:"topics"`
}

// CreateTopic asks for the partitions [FirstPartition, NumPartitions) of a topic.
type CreateTopic struct {
	TopicID        store.TopicID     `json:"topic_id"`
	TopicName      string            `json:"topic_name"`
	FirstPartition int32             `json:"first_partition" default:"0" min:"0"`
	NumPartitions  int32             `json:"num_partitions" min:"0" doc:"Desired number of partitions; existing partitions are unchanged."`
	Config         map[string]string `json:"config" default:"{}" doc:"Config keys to set; others are unchanged."`
	Unset          []string          `json:"unset,omitzero" default:"[]" doc:"Config keys to reset to their defaults. Requires feature level 7."`
	Compact        bool              `json:"compact,omitzero" default:"false" doc:"Mark a topic for compaction whose cleanup.policy had compact before feature level 7. Requires that level."`

	ReplicationFactor int16 `json:"replication_factor,omitzero" default:"0" min:"0" doc:"How many replicas Kafka's clients are told of, if the topic is new; 0 = one in each zone. Requires feature level 8."`

	SourceClusterID string `json:"source_cluster_id,omitzero" default:"" maxlen:"256" doc:"Makes it a copy. Requires feature level 8."`

	SourceTopicID store.TopicID `json:"source_topic_id,omitzero" default:"" doc:"The topic's id in the source cluster."`
}

func (t CreateTopic) isCopy() bool { return t.SourceClusterID != "" }

// CreateTopicsResponse answers each topic in the order of the request.
type CreateTopicsResponse struct {
	Topics []CreatedTopic `json:"topics"`
}

// CreatedTopic is the answer to one topic; when it failed PartitionsCreated is -1, and
// Message says why.
type CreatedTopic struct {
	TopicID           store.TopicID `json:"topic_id"`
	Error             Code          `json:"error"`
	PartitionsCreated int64         `json:"partitions_created"`
	Message           string        `json:"message,omitzero" doc:"Human-readable error message."`
}

// WithoutMessage is the answer as a trace has it.
func (r *CreateTopicsResponse) WithoutMessage() any {
	plain := &CreateTopicsResponse{Topics: slices.Clone(r.Topics)}
	for i := range plain.Topics {
		plain.Topics[i].Message = ""
	}
	return plain
}

// Validate bounds the request and checks the config.
func (r *CreateTopicsRequest) Validate(lim Limits) error {
	for i := range r.Topics {
		if t := &r.Topics[i]; (!t.isCopy() && !t.SourceTopicID.IsZero()) || (t.isCopy() && t.FirstPartition != 0) {
			return invalid(fmt.Sprintf("topics[%d]", i), "a copy needs source_cluster_id, and first_partition 0")
		}
		if err := checkConfig(fmt.Sprintf("topics[%d].config", i), r.Topics[i].Config); err != nil {
			return err
		}
		if err := checkUnset(fmt.Sprintf("topics[%d].unset", i), r.Topics[i].Unset, r.Topics[i].Config); err != nil {
			return err
		}
	}
	return atMost("topics", len(r.Topics), lim.Items)
}

// Begin logs one entry a topic, all or nothing.
func (r *CreateTopicsRequest) Begin(s Settings) Steps {
	steps := gate(&inTurn[CreateTopic, CreatedTopic]{
		items: r.Topics,
		begin: func(t *CreateTopic) Steps {
			command := &createTopic{topic: *t, maxPartitions: int64(s.Limits.Partitions)}
			if len(t.Unset) == 0 {
				command.topic.Unset = nil // so that it is not logged: earlier releases do not know the field
			}
			return &once[CreatedTopic]{command: command, guard: func(tx *store.ReadTx) error {
				command.marks = s.Compaction && tx.Meta().FeatureLevel >= CompactionLevel && (t.Compact || HasCleanupPolicy(t.Config, "compact"))
				if tx.Meta().FeatureLevel >= TopicDefaultsLevel && !t.isCopy() {
					command.defaults = s.NewTopics.Config()
				}
				return nil
			}}
		},
		respond: func(answers []CreatedTopic) any { return &CreateTopicsResponse{Topics: answers} },
	}, KafkaLevel, r.laterField())
	steps = r.gateConfigs(steps)
	if i := slices.IndexFunc(r.Topics, CreateTopic.isCopy); i >= 0 {
		return gate(steps, MigrationLevel, fmt.Sprintf("topics[%d].source_cluster_id", i))
	}
	if i := slices.IndexFunc(r.Topics, func(t CreateTopic) bool { return t.ReplicationFactor != 0 }); i >= 0 {
		return gate(steps, ReplicationFactorLevel, fmt.Sprintf("topics[%d].replication_factor", i))
	}
	return steps
}

// gateConfigs makes steps fail below the highest feature level that the config of a topic needs.
func (r *CreateTopicsRequest) gateConfigs(steps Steps) Steps {
	var highest uint64
	var field string
	for i := range r.Topics {
		if needed, setting := topicconfig.NeededLevel(r.Topics[i].Config); needed > highest {
			highest = needed
			field = fmt.Sprintf("topics[%d].%s", i, setting)
		}
	}
	return gate(steps, highest, field)
}

// laterField is the path of the first field that needs KafkaLevel; empty if there is none.
func (r *CreateTopicsRequest) laterField() string {
	for i := range r.Topics {
		if len(r.Topics[i].Unset) > 0 {
			return fmt.Sprintf("topics[%d].unset", i)
		}
		if r.Topics[i].Compact {
			return fmt.Sprintf("topics[%d].compact", i)
		}
	}
	return ""
}

// createTopic is the logged command.
type createTopic struct {
	topic         CreateTopic
	maxPartitions int64
	marks         bool              // the topic may get the mark of compaction
	defaults      map[string]string // for a topic that is new when the entry is applied, and for keys that are unset
}

func (*createTopic) Op() string { return "create-topics" }

func (c *createTopic) fields() []any {
	t := &c.topic
	return []any{&t.TopicID, &t.TopicName, &t.FirstPartition, &t.NumPartitions, &t.Config, &c.maxPartitions, later{&t.Unset},
		later{&c.marks}, later{&t.Compact}, later{&c.defaults}, later{&t.ReplicationFactor},
		later{&t.SourceClusterID}, later{&t.SourceTopicID}}
}

// Apply creates the partitions that are missing, at most maxPartitions.
func (c *createTopic) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyDecided(c, tx, nowMs)
}

func (c *createTopic) decide(tx *store.ReadTx, nowMs int64) (change[CreatedTopic], error) {
	t, known, err := tx.Topic(c.topic.TopicID)
	if err != nil {
		return change[CreatedTopic]{}, err
	}
	switch refused, err := c.check(tx, &t, known); {
	case err != nil:
		return change[CreatedTopic]{}, err
	case refused != nil:
		return c.refuse(refused), nil
	}
	missing, err := c.missing(tx)
	if err != nil {
		return change[CreatedTopic]{}, err
	}
	answer := CreatedTopic{TopicID: c.topic.TopicID, Error: None, PartitionsCreated: int64(len(missing))}
	if !known {
		t = c.topic.newRow(nowMs)
	}
	configured, refused := c.configure(&t, known, tx.Meta().FeatureLevel, nowMs)
	if refused != nil {
		return c.refuse(refused), nil
	}
	if len(missing) == 0 && (!known || !configured) {
		return change[CreatedTopic]{answer: answer}, nil
	}
	return change[CreatedTopic]{answer, func(tx *store.WriteTx) error { return c.write(tx, t, missing) }}, nil
}

func (t CreateTopic) newRow(nowMs int64) store.Topic {
	row := newTopic(t.TopicName, nil, nowMs)
	row.ReplicationFactor = t.ReplicationFactor
	if t.isCopy() {
		row.Origin = store.OriginCopy
		row.Migration = &store.Migration{SourceClusterID: t.SourceClusterID, SourceTopicID: t.SourceTopicID, Version: 1}
	}
	return row
}

func (c *createTopic) refuse(reason *Error) change[CreatedTopic] {
	return change[CreatedTopic]{answer: CreatedTopic{c.topic.TopicID, reason.Code, -1, reason.Message}}
}

// configure gives t its config and, if its policy gains compact or the request says so, the mark of compaction.
func (c *createTopic) configure(t *store.Topic, known bool, level uint64, nowMs int64) (changed bool, refused *Error) {
	given := c.topic.Config
	unset := c.topic.Unset
	inherited := t.Inherited
	switch {
	case known && len(t.Defaults) > 0:
		given, unset = inherit(t, &c.topic, c.defaults)
	case !known && level >= InheritedConfigLevel && takesDefaults(given, c.defaults):
		t.Inherited = InheritedKeys(given, c.defaults)
		t.Defaults = c.defaults
		given = WithDefaults(given, c.defaults)
		unset = nil
	case !known:
		given = WithDefaults(given, c.defaults)
	}
	config, changed := mergedConfig(t.Config, given, unset...)
	changed = changed || !slices.Equal(inherited, t.Inherited)
	changes := func(key topicconfig.Typed[int64]) bool { return config[key.Name] != t.Config[key.Name] }
	lagsChange := changes(topicconfig.MinCompactionLagMs) || changes(topicconfig.MaxCompactionLagMs)
	if lagsChange && level >= CompactionLevel {
		if refused := CheckCompactionLags(config); refused != nil {
			return false, refused
		}
	}
	wasCompact := HasCleanupPolicy(t.Config, "compact")
	configure(t, config)
	reason := cannotCompact(t)
	if reason == "" && !c.marks {
		reason = "compaction.enable is false on the leader"
	}
	switch {
	case t.CompactedSince != 0:
	case reason == "" && (c.topic.Compact || !wasCompact):
		t.CompactedSince = max(nowMs, 1)
		changed = true
	case c.topic.Compact:
		return false, Errorf(InvalidRequest, "the topic cannot be compacted: %s", reason)
	}
	return changed, nil
}

// check says why the topic is refused, nil when it is not.
func (c *createTopic) check(tx *store.ReadTx, t *store.Topic, known bool) (*Error, error) {
	r := &c.topic
	switch {
	case r.FirstPartition < 0 || r.FirstPartition > r.NumPartitions:
		return Errorf(InvalidRequest, "first_partition must be 0 to num_partitions"), nil
	case int64(r.NumPartitions) > c.maxPartitions:
		return Errorf(InvalidRequest, "num_partitions must be at most %d", c.maxPartitions), nil
	case !known:
		return checkNewTopic(tx, r.TopicID, r.TopicName)
	case r.isCopy() && !(t.FollowsSource() && t.Migration.SourceClusterID == r.SourceClusterID &&
		t.Migration.SourceTopicID == r.SourceTopicID):
		return Errorf(InvalidRequest, "the topic does not follow that source"), nil
	case !r.isCopy() && !t.AcceptsWrites():
		return Errorf(InvalidRequest, MigratingMessage), nil
	case t.Origin == store.OriginCopy:
		return checkKnownTopic(t, r.TopicName, store.OriginCopy, r.Config), nil
	}
	return checkKnownTopic(t, r.TopicName, store.OriginDiskless, r.Config), nil
}

// missing is the asked partitions that have no log.
func (c *createTopic) missing(tx *store.ReadTx) ([]int32, error) {
	var missing []int32
	next := c.topic.FirstPartition
	err := tx.LogsOfTopic(c.topic.TopicID, next-1, func(k store.LogKey, _ *store.Log) (bool, error) {
		for ; next < min(k.Partition, c.topic.NumPartitions); next++ {
			missing = append(missing, next)
		}
		next = k.Partition + 1
		return next < c.topic.NumPartitions, nil
	})
	for ; next < c.topic.NumPartitions; next++ {
		missing = append(missing, next)
	}
	return missing, err
}

// mergedConfig is a topic's config with the given keys set and others unset, and whether that
// changes it. The config of a row is never changed in place.
func mergedConfig(old, given map[string]string, unset ...string) (merged map[string]string, changed bool) {
	if len(given)+len(unset) == 0 {
		return old, false
	}
	merged = make(map[string]string, len(old)+len(given))
	maps.Copy(merged, old)
	maps.Copy(merged, given)
	for _, key := range unset {
		delete(merged, key)
	}
	return merged, !maps.Equal(merged, old)
}

func (c *createTopic) write(tx *store.WriteTx, t store.Topic, missing []int32) error {
	if err := tx.PutTopic(c.topic.TopicID, t); err != nil {
		return err
	}
	return each(missing, func(p int32) error {
		return tx.CreateLog(store.LogKey{Topic: c.topic.TopicID, Partition: p}, newLogOf(&t))
	})
}
