package model

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
)

// The origins of a topic.
const (
	diskless = "diskless"
	classic  = "classic"
)

type topicsOf[T any] struct {
	Topics []T `json:"topics"`
}

type createTopic struct {
	TopicID        topicID           `json:"topic_id"`
	Name           string            `json:"topic_name"`
	FirstPartition partition         `json:"first_partition"`
	NumPartitions  partition         `json:"num_partitions"`
	Config         map[string]string `json:"config"`
	Unset          []string          `json:"unset,omitempty"`
	Compact        bool              `json:"compact,omitempty"`
	Source         string            `json:"source_cluster_id,omitempty"`
	SourceDefaults map[string]string `json:"source_defaults,omitempty"`
	Replicas       []replicaList     `json:"replicas,omitempty"`
}

type createTopicAnswer struct {
	TopicID topicID `json:"topic_id"`
	Error   string  `json:"error"`
	Created int     `json:"partitions_created"`
}

func (m *Model) createTopics(r topicsOf[createTopic]) (any, string) {
	for _, t := range r.Topics {
		for key, value := range t.Config {
			if !legalConfig(key, value) {
				return nil, invalidRequest
			}
		}
		if !t.hasLegalDefaults() || !legalReplicas(t.Replicas) {
			return nil, invalidRequest
		}
	}
	answer := topicsOf[createTopicAnswer]{Topics: []createTopicAnswer{}}
	for _, t := range r.Topics {
		item := createTopicAnswer{t.TopicID, m.checkCreate(t), none}
		if item.Error == noError {
			item.Error = m.checkCompaction(t)
		}
		if item.Error == noError {
			item.Error = m.checkReplicas(t)
		}
		if item.Error == noError {
			item.Error = m.checkTableMode(t)
		}
		if item.Error == noError {
			item.Created = m.createTopic(t)
		}
		answer.Topics = append(answer.Topics, item)
	}
	return answer, ""
}

func (m *Model) checkCreate(r createTopic) string {
	if r.FirstPartition > r.NumPartitions || int(r.NumPartitions) > m.cfg.MaxPartitionsPerTopic {
		return invalidRequest
	}
	t := m.topics[r.TopicID]
	if t == nil {
		return m.checkName(r.TopicID, r.Name)
	}
	if c := t.migration; r.Source == "" && c.closed() || r.Source != "" && (!c.follows() || c.Cluster != r.Source) {
		return invalidRequest
	}
	if t.deletedAt != live || t.name != r.Name || t.origin == classic || t.changesFixed(r.Config) {
		return invalidRequest
	}
	return noError
}

// changesFixed reports whether a config would change an immutable setting of a topic.
func (t *topic) changesFixed(config map[string]string) bool {
	for _, key := range []string{"diskless.enable", "remote.storage.enable"} {
		if value, given := config[key]; given && value != t.config[key] {
			return true
		}
	}
	return false
}

var legalName = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// checkName reports whether a new topic may have this id and name.
func (m *Model) checkName(id topicID, name string) string {
	if id == zeroTopicID || !legalName.MatchString(name) || name == "." || name == ".." {
		return invalidRequest
	}
	if m.topicNamed(name) != nil {
		return topicExists
	}
	return noError
}

var (
	legalPolicy    = regexp.MustCompile(`^(delete|compact)(,(delete|compact))*$`)
	legalRetention = regexp.MustCompile(`^(-1|\+?[0-9]+)$`)
)

// legalConfig reports whether a topic config key and value are valid.
func legalConfig(key, value string) bool {
	switch key {
	case "cleanup.policy":
		return legalPolicy.MatchString(value)
	case "table.mode":
		return value == "append" || value == "upsert"
	case "table.format.version":
		return value == "2" || value == "3"
	case "retention.ms", "retention.bytes":
		return legalRetention.MatchString(value)
	case "diskless.enable", "remote.storage.enable", "unclean.leader.election.enable":
		return value == "true" || value == "false"
	}
	return slices.Contains(compactionConfigs[key], value) || slices.Contains(tableConfigs[key], value) // other values are not modelled
}

func (m *Model) createTopic(r createTopic) (created int) {
	t := m.topics[r.TopicID]
	if t == nil {
		if r.FirstPartition == r.NumPartitions {
			return 0
		}
		t = m.addTopic(r.TopicID, r.Name)
		if r.Source != "" {
			t.origin, t.migration = originCopy, migration{Cluster: r.Source, Topic: zeroTopicID, State: copyClassic, Version: 1}
		}
	}
	before := *t
	t.config, t.source = m.configAfter(r)
	if !hasPolicy(t.config, "compact") {
		t.markedAt = 0
	}
	if r.Compact || !hasPolicy(before.config, "compact") {
		m.markTopic(t)
	}
	reassigned := t.setReplicas(r.Replicas)
	configured := t.markedAt != before.markedAt || !maps.Equal(t.config, before.config) || !t.source.equal(before.source)
	for p := r.FirstPartition; p < r.NumPartitions; p++ {
		if t.logs[p] == nil {
			t.logs[p] = &log{remoteStart: none, producers: map[int64]*producer{}, copied: t.migration.newLog()}
			created++
		}
	}
	if created > 0 || configured || reassigned {
		m.changed = true
		m.configureTable(t)
	}
	return created
}

func (m *Model) mergeConfig(t *topic, config map[string]string) {
	for key, value := range config {
		if old, ok := t.config[key]; !ok || old != value {
			t.config[key] = value
			m.changed = true
		}
	}
	if !hasPolicy(t.config, "compact") {
		t.markedAt = 0
	}
}

func (m *Model) addTopic(id topicID, name string) *topic {
	t := &topic{id: id, createdAt: m.now, name: name, origin: diskless, deletedAt: live, config: map[string]string{},
		logs: map[partition]*log{}, parts: map[partition]*registration{}}
	m.topics[id] = t
	m.supersedeTables(t)
	return t
}

type deleteTopicsRequest struct {
	TopicIDs []topicID `json:"topic_ids"`
}

type deleteTopicsAnswer struct {
	LogsDeleted int `json:"logs_deleted"`
}

func (m *Model) deleteTopics(r deleteTopicsRequest) (any, string) {
	if slices.ContainsFunc(r.TopicIDs, m.closed) {
		return nil, invalidRequest
	}
	var answer deleteTopicsAnswer
	for _, id := range r.TopicIDs {
		if t := m.topics[id]; t != nil && t.deletedAt == live {
			t.pruned = false
			answer.LogsDeleted += m.trashTopic(id, false, 0).LogsDeleted
		}
	}
	return answer, ""
}

func (m *Model) deleteTopic(t *topic) {
	t.deletedAt, t.finalAt = m.now, m.now
	m.changed = true
	t.parts = map[partition]*registration{}
	if len(t.logs) == 0 { // nothing to purge
		delete(m.topics, t.id)
	}
}

// listRequest holds the fields that all list requests share.
type listRequest struct {
	After string  `json:"after"`
	State string  `json:"state"` // list-files only
	Limit natural `json:"limit"`
}

const (
	defaultListLimit = 1000
	maxListLimit     = 10_000
)

// UnmarshalJSON fills in the defaults and rejects a limit that is too large.
func (r *listRequest) UnmarshalJSON(text []byte) error {
	type plain listRequest
	*r = listRequest{Limit: defaultListLimit}
	err := json.Unmarshal(text, (*plain)(r))
	if err == nil && r.Limit > maxListLimit {
		return errRefused
	}
	return err
}

type topicRow struct {
	TopicID    topicID           `json:"topic_id"`
	Name       string            `json:"topic_name"`
	Origin     string            `json:"origin"`
	Partitions int               `json:"partitions"`
	DeletedAt  int64             `json:"deleted_at"`
	Config     map[string]string `json:"config"`
	PurgeAt    int64             `json:"purge_at,omitempty"`
	Pruned     bool              `json:"pruned,omitempty"`
	MarkedAt   int64             `json:"compacted_since,omitempty"`
	Migration  migration         `json:"migration,omitzero"`
	Replicas   []replicaList     `json:"replicas,omitempty"`
	inheritance
}

type listTopicsAnswer struct {
	Topics []topicRow `json:"topics"`
	Next   string     `json:"next"`
}

func (m *Model) listTopics(r listRequest) (any, string) {
	var after topicID
	if r.After != "" && after.UnmarshalText([]byte(r.After)) != nil {
		return nil, invalidRequest
	}
	answer := listTopicsAnswer{Topics: []topicRow{}}
	for _, id := range slices.Sorted(maps.Keys(m.topics)) {
		if id <= after {
			continue
		}
		if capped(len(answer.Topics), r.Limit) {
			answer.Next = string(answer.Topics[len(answer.Topics)-1].TopicID)
			break
		}
		answer.Topics = append(answer.Topics, m.topics[id].row())
	}
	return answer, ""
}

// findTopicsLevel is the feature level that added find-topics.
const findTopicsLevel = 8

type findTopics struct {
	Names []string  `json:"topic_names,omitzero"`
	IDs   []topicID `json:"topic_ids,omitzero"`
}

func (m *Model) findTopics(r findTopics) (any, string) {
	rows := []topicRow{}
	add := func(t *topic) {
		if t != nil && t.deletedAt == live {
			rows = append(rows, t.row())
		}
	}
	for _, name := range r.Names {
		add(m.topicNamed(name))
	}
	for _, id := range r.IDs {
		add(m.topics[id])
	}
	return map[string]any{"topics": rows}, ""
}

func (t *topic) row() topicRow {
	return topicRow{t.id, t.name, t.origin, max(len(t.logs), len(t.parts)), t.deletedAt, maps.Clone(t.config),
		t.purgeAt, t.pruned && t.purgeAt != 0, t.markedAt, t.migration, t.replicaLists(), t.source}
}

type topicRef struct {
	TopicID topicID `json:"topic_id"`
	Name    string  `json:"topic_name"`
}

type describeAnswer struct {
	Error string `json:"error"`
	topicRow
	Logs []logInfo `json:"logs"`
}

func (m *Model) describeTopic(r topicRef) (any, string) {
	if (r.TopicID == "") == (r.Name == "") {
		return nil, invalidRequest
	}
	t := m.topics[r.TopicID]
	if t == nil {
		t = m.topicNamed(r.Name)
	}
	if t == nil {
		missing := topicRow{TopicID: cmp.Or(r.TopicID, zeroTopicID), Name: r.Name, Partitions: none, DeletedAt: none, Config: map[string]string{}}
		return describeAnswer{unknownPartition, missing, []logInfo{}}, ""
	}
	answer := describeAnswer{noError, t.row(), []logInfo{}}
	for _, p := range slices.Sorted(maps.Keys(t.logs)) {
		info := m.logInfo(target{t.id, p})
		if t.markedAt != 0 && t.deletedAt == live {
			info.CompactedAt, info.DirtyBytes = t.logs[p].compaction().endedAt, t.logs[p].dirtyBytes()
		}
		answer.Logs = append(answer.Logs, info)
	}
	return answer, ""
}
