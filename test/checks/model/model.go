package model

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
)

// Config holds the settings that affect responses. Times are in milliseconds.
type Config struct {
	FeatureLevel            int   // of the state; from tiersLevel on, reports of tiered storage are validated
	Coalesce                bool  // coalesce adjacent batches of a commit into one row
	ReplayRetentionMs       int64 // how long a retried commit gets its original response
	ForgottenKeyRetentionMs int64 // how long delete-files fences a key
	ObjectFenceRetentionMs  int64 // how long is-safe-to-delete-file fences a key
	UndeleteWindowMs        int64 // how long trash-topics keeps a topic
	InlineBytes             int64 // limit on inline bytes
	MaxAnswerRows           int   // rows of one response, over all its items
	MaxPartitionsPerTopic   int   // upper bound of partition numbers, exclusive
	MaxObjectKeyBytes       int
}

// DefaultConfig returns the documented defaults.
func DefaultConfig() Config {
	return Config{
		Coalesce:                true,
		ReplayRetentionMs:       86_400_000,
		ForgottenKeyRetentionMs: 600_000,
		ObjectFenceRetentionMs:  604_800_000,
		UndeleteWindowMs:        86_400_000,
		MaxAnswerRows:           100_000,
		MaxPartitionsPerTopic:   10_000,
		MaxObjectKeyBytes:       1024,
	}
}

// tiersLevel is the feature level that added the rules for tiered storage.
const tiersLevel = 3

func (m *Model) knowsTiers() bool { return m.cfg.FeatureLevel >= tiersLevel }

// Model is the whole state of a control plane. It is not safe for concurrent use.
type Model struct {
	cfg          Config
	lastClockMs  int64
	topics       map[topicID]*topic
	files        []*file          // by file id, without deleted files
	fences       map[string]int64 // object key -> fenced until, exclusive
	nextFileID   int64
	nextBatchID  int64
	brokers      map[int32]*broker
	lastEpoch    int64 // of brokers and groups
	groups       map[string]*group
	groupConfigs map[string]map[string]string
	transactions map[string]*transaction
	doubt        int64 // number of rollbacks of the state
	doubtMs      int64 // topics created until then may not match tiered storage

	shareClientsVersion int64
	tables              map[topicID]*table
	erasures            []topicErasure // never changed in place
	highestSchemaID     natural

	now     int64 // time of the current operation
	asked   int64 // time of its request, which may be earlier
	changed bool  // whether the current operation changed anything
	marks   map[marked]mark
	broken  error // the first mark that decreased
}

// live is the deletedAt of something that is not deleted; none is any other absent number.
const (
	live = -1
	none = -1
)

type topic struct {
	id        topicID
	createdAt int64
	name      string
	origin    string
	deletedAt int64
	purgeAt   int64 // 0 unless it can be restored
	pruned    bool  // of its last deletion
	finalAt   int64 // when it was queued for the purge
	markedAt  int64 // for compaction; 0 if it is not
	config    map[string]string
	logs      map[partition]*log
	parts     map[partition]*registration
	migration migration
	source    inheritance
	replicas  map[partition][]int32
}

type log struct {
	start, highWatermark, disklessStart int64
	remoteStart                         int64 // none until reported
	vouched                             int64 // 0 if never, else 1 more than the rollback that an operator confirmed
	batches                             []batch
	producers                           map[int64]*producer
	open, aborted                       []span
	compacted                           *compaction // never changed in place
	copied                              logCopy
}

type batch struct {
	id, fileID               int64
	byteOffset, byteSize     int64
	baseOffset, lastOffset   int64
	magic, timestampType     int8
	appendTimestamp, maxTime int64
	merges                   int   // number of merges
	appendedFrom             int64 // of its oldest record, once it was copied to another object; else 0
}

func (b batch) oldestAppend() int64 { return cmp.Or(b.appendedFrom, b.appendTimestamp) }

// timestamp is the time that lookups and retention use.
func (b batch) timestamp() int64 {
	if b.timestampType == 1 || b.maxTime == -1 {
		return b.appendTimestamp
	}
	return b.maxTime
}

type producer struct {
	epoch     int16
	entries   []sequence // oldest first
	updatedAt int64
}

// maxSequences is how many of a producer's latest batches are checked for duplicates.
const maxSequences = 5

type sequence struct {
	base, last           int32
	assigned, maxTimeSet int64 // maxTimeSet: batch_max_timestamp was present in the request
}

type file struct {
	id          int64
	key         string
	format      int64
	uploader    int32
	size        int64
	committedAt int64
	markedAt    int64 // live: referenced by a batch
	replay      *replay
	reason      string // produce, merge or marker
	merge       *mergeReplay
	bytes       []byte // the inline content of its commit
}

// replay holds the response for a retry; nil once it has expired.
type replay struct {
	request commitRequest
	answer  commitAnswer
}

// New returns an empty model.
func New(cfg Config) *Model {
	return &Model{
		cfg:     cfg,
		topics:  map[topicID]*topic{},
		fences:  map[string]int64{},
		brokers: map[int32]*broker{},
		groups:  map[string]*group{}, groupConfigs: map[string]map[string]string{},
		marks: map[marked]mark{},

		transactions: map[string]*transaction{},
		tables:       map[topicID]*table{},
	}
}

// Do runs one operation at nowMs, in Unix milliseconds. The request is wire-format JSON, in which fields with a
// default may be omitted. It returns the response, to be marshalled to JSON, or an error code, in which case nothing
// has changed.
func (m *Model) Do(op string, nowMs int64, request []byte) (response any, errCode string) {
	run, ok := operations[op]
	if !ok {
		return nil, "UNKNOWN_OPERATION"
	}
	m.now, m.asked, m.changed = max(nowMs, m.lastClockMs), nowMs, false
	response, errCode = run(m, request)
	if m.changed {
		m.lastClockMs = m.now
		m.watch()
	}
	return response, errCode
}

var operations = map[string]func(*Model, []byte) (any, string){
	"create-topics":                   decoded((*Model).createTopics),
	"delete-topics":                   decoded((*Model).deleteTopics),
	"trash-topics":                    decoded((*Model).trashTopics),
	"undelete-topic":                  decoded((*Model).undeleteTopic),
	"list-topics":                     decoded((*Model).listTopics),
	"find-topics":                     decoded((*Model).findTopics),
	"describe-topic":                  decoded((*Model).describeTopic),
	"commit-file":                     decoded((*Model).commitFile),
	"find-batches":                    decoded((*Model).findBatches),
	"list-offsets":                    decoded((*Model).listOffsets),
	"get-log-info":                    decoded((*Model).getLogInfo),
	"get-producer-state":              decoded((*Model).getProducerState),
	"get-cross-tier-log-start":        decoded((*Model).getCrossTierLogStart),
	"delete-records":                  decoded((*Model).deleteRecords),
	"prune-diskless-logs":             decoded((*Model).pruneDisklessLogs),
	"enforce-retention":               decoded((*Model).enforceRetention),
	"purge-deleted-logs":              decoded((*Model).purgeDeletedLogs),
	"get-files-to-delete":             decoded((*Model).getFilesToDelete),
	"delete-files":                    decoded((*Model).deleteFiles),
	"is-safe-to-delete-file":          decoded((*Model).isSafeToDeleteFile),
	"list-files":                      decoded((*Model).listFiles),
	"advance-cross-tier-log-start":    decoded((*Model).advanceCrossTierLogStart),
	"init-diskless-log":               decoded((*Model).initDisklessLog),
	"repair-diskless-log":             decoded((*Model).repairDisklessLog),
	"merge-batches":                   decoded((*Model).mergeBatches),
	"register-broker":                 decoded((*Model).registerBroker),
	"broker-heartbeat":                decoded((*Model).brokerHeartbeat),
	"fence-broker":                    decoded((*Model).fenceBroker),
	"unfence-broker":                  decoded((*Model).unfenceBroker),
	"register-partitions":             decoded((*Model).registerPartitions),
	"alter-partition":                 decoded((*Model).alterPartition),
	"elect-leader":                    decoded((*Model).electLeader),
	"begin-switch":                    decoded((*Model).beginSwitch),
	"commit-seal":                     decoded((*Model).commitSeal),
	"commit-prefix-in-remote-storage": decoded((*Model).commitPrefix),
	"override-switch":                 decoded((*Model).overrideSwitch),
	"describe-partitions":             decoded((*Model).describePartitions),
	"register-node-broker":            decoded((*Model).registerNodeBroker),
	"claim-groups":                    decoded((*Model).claimGroups),
	"put-group":                       decoded((*Model).putGroup),
	"describe-groups":                 decoded((*Model).describeGroups),
	"list-groups":                     decoded((*Model).listGroups),
	"list-group-members":              decoded((*Model).listGroupMembers),
	"put-group-config":                decoded((*Model).putGroupConfig),
	"list-group-configs":              decoded((*Model).listGroupConfigs),
	"commit-offsets":                  decoded((*Model).commitOffsets),
	"get-offsets":                     decoded((*Model).getOffsets),
	"delete-offsets":                  decoded((*Model).deleteOffsets),
	"delete-groups":                   decoded((*Model).deleteGroups),
	"expire-offsets":                  decoded((*Model).expireOffsets),
	"expire-producers":                decoded((*Model).expireProducers),
	"expire-fences":                   decoded((*Model).expireFences),
	"expire-gathered":                 decoded((*Model).expireGathered),
	"expire-replays":                  decoded((*Model).expireReplays),
	"init-producer":                   decoded((*Model).initProducer),
	"add-to-transaction":              decoded((*Model).addToTransaction),
	"end-transaction":                 decoded((*Model).endTransaction),
	"abort-transaction":               decoded((*Model).abortTransaction),
	"list-transactions":               decoded((*Model).listTransactions),
	"describe-transactions":           decoded((*Model).describeTransactions),
	"expire-transactions":             decoded((*Model).expireTransactions),
	"expire-aborts":                   decoded((*Model).expireAborts),
	"find-logs-to-compact":            decoded((*Model).findLogsToCompact),
	"begin-compaction":                decoded((*Model).beginCompaction),
	"compact-batches":                 decoded((*Model).compactBatches),
	"move-batches":                    decoded((*Model).moveBatches),
	"commit-copy":                     decoded((*Model).commitCopy),
	"alter-share-partitions":          decoded((*Model).alterShares),
	"claim-share-partitions":          decoded((*Model).claimShares),
	"put-share-partitions":            decoded((*Model).putShares),
	"get-share-partitions":            decoded((*Model).getShares),
	"list-share-partitions":           decoded((*Model).listShares),
	"list-share-clients":              decoded((*Model).listShareClients),
	"copy-offsets":                    decoded((*Model).copyOffsets),
	"update-migration":                decoded((*Model).updateMigration),
	"commit-table":                    decoded((*Model).commitTable),
	"report-table":                    decoded((*Model).reportTable),
	"alter-table":                     decoded((*Model).alterTable),
	"erase-table-rows":                decoded((*Model).eraseTableRows),
	"get-table-erasures":              decoded((*Model).getTableErasures),
	"drop-table":                      decoded((*Model).dropTable),
	"undelete-table":                  decoded((*Model).undeleteTable),
	"describe-table":                  decoded((*Model).describeTable),
	"list-tables":                     decoded((*Model).listTables),
	"advance-table-mark":              decoded((*Model).advanceTableMark),
	"record-table-glue":               decoded((*Model).recordTableGlue),
	"record-schema-id":                decoded((*Model).recordSchemaID),
}

func decoded[R any](run func(*Model, R) (any, string)) func(*Model, []byte) (any, string) {
	return func(m *Model, body []byte) (any, string) {
		var request R
		if json.Unmarshal(body, &request) != nil {
			return nil, invalidRequest
		}
		return run(m, request)
	}
}

// log returns an existing log that is not soft-deleted, or nil.
func (m *Model) log(at target) *log {
	t := m.topics[at.TopicID]
	if t == nil || t.deletedAt != live {
		return nil
	}
	return t.logs[at.Partition]
}

// allLogs lists the logs in order, including those of deleted topics.
func (m *Model) allLogs() (all []target) {
	for id, t := range m.topics {
		for p := range t.logs {
			all = append(all, target{id, p})
		}
	}
	slices.SortFunc(all, target.compare)
	return all
}

// topicNamed returns the live topic of that name, or nil.
func (m *Model) topicNamed(name string) *topic {
	for _, t := range m.topics {
		if t.name == name && t.deletedAt == live {
			return t
		}
	}
	return nil
}

func (m *Model) file(key string) *file {
	for _, f := range m.files {
		if f.key == key {
			return f
		}
	}
	return nil
}

func (m *Model) fileByID(id int64) *file {
	i := slices.IndexFunc(m.files, func(f *file) bool { return f.id == id })
	return m.files[i]
}

func (l *log) byteSize() int64 {
	var size int64
	for _, b := range l.batches {
		size += b.byteSize
	}
	return size
}

// references counts the batches of each file.
func (m *Model) references() map[int64]int64 {
	count := map[int64]int64{}
	for _, t := range m.topics {
		for _, l := range t.logs {
			for _, b := range l.batches {
				count[b.fileID]++
			}
		}
	}
	return count
}

// markFiles marks the files that no batch references, and returns their number.
func (m *Model) markFiles() int64 {
	var marked int64
	count := m.references()
	for _, f := range m.files {
		if f.markedAt == live && count[f.id] == 0 {
			f.markedAt = m.now
			if !f.inline() {
				marked++
			}
		}
	}
	m.files = slices.DeleteFunc(m.files, func(f *file) bool { return f.reason == "marker" && f.markedAt != live })
	return marked
}

// Clone returns an independent copy.
func (m *Model) Clone() *Model {
	c := *m
	c.fences, c.marks = maps.Clone(m.fences), maps.Clone(m.marks)
	c.files = mapped(m.files, func(f *file) *file { return new(*f) }) // a replay is never modified
	c.brokers = cloned(m.brokers, func(*broker) {})
	c.groups = cloned(m.groups, func(g *group) { g.offsets, g.pending = maps.Clone(g.offsets), maps.Clone(g.pending) })
	c.transactions = cloned(m.transactions, func(t *transaction) { t.groups = slices.Clone(t.groups) })
	c.tables = cloned(m.tables, func(x *table) { x.offsets = maps.Clone(x.offsets) })
	c.topics = cloned(m.topics, func(t *topic) {
		t.config = maps.Clone(t.config)
		t.parts = cloned(t.parts, func(*registration) {}) // lists are never changed in place
		t.logs = cloned(t.logs, func(l *log) {
			l.batches, l.open, l.aborted = slices.Clone(l.batches), slices.Clone(l.open), slices.Clone(l.aborted)
			l.producers = cloned(l.producers, func(p *producer) { p.entries = slices.Clone(p.entries) })
		})
	})
	return &c
}

// cloned copies a map and its values. detach copies what a value would still share with the original.
func cloned[K comparable, V any](from map[K]*V, detach func(*V)) map[K]*V {
	to := make(map[K]*V, len(from))
	for key, value := range from {
		to[key] = new(*value)
		detach(to[key])
	}
	return to
}

// ClockMs returns the clock of the last operation that changed something.
func (m *Model) ClockMs() int64 { return m.lastClockMs }
