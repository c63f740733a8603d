package store

// bucket identifies one table, which is one bbolt bucket. The digest mixes the number into the hash of each row, so
// numbers are never changed or reused.
type bucket uint8

// Each line gives the table's key and value. The files of the tables draw the keys byte by byte.
const (
	bucketMeta          bucket = 0  // metaKey -> Meta
	bucketTopics        bucket = 1  // topic id -> Topic
	bucketTopicNames    bucket = 2  // name -> topic id; live topics only
	bucketLogs          bucket = 3  // topic id, partition -> Log
	bucketDeletedLogs   bucket = 4  // deleted_at, topic id, partition -> nothing
	bucketBatches       bucket = 5  // log id, base offset of the block -> block of batches
	bucketBatchTimes    bucket = 6  // log id, level, group -> largest batch timestamp, base offset
	bucketFiles         bucket = 7  // file id -> File
	bucketFileKeys      bucket = 8  // object key -> file id
	bucketDeletingFiles bucket = 9  // marked_for_deletion_at, file id -> nothing
	bucketReplays       bucket = 10 // file id -> Replay
	bucketProducers     bucket = 11 // log id, producer id -> Producer
	bucketFences        bucket = 12 // object key -> fenced_until
	bucketFenceTimes    bucket = 13 // fenced_until, object key -> nothing
	bucketBrokers       bucket = 14 // broker id -> Broker
	bucketRegistrations bucket = 15 // topic id, partition -> Registration
	bucketReplicas      bucket = 16 // broker id, topic id, partition -> whether it is in the ISR
	bucketSealProducers bucket = 17 // topic id, partition -> producer states handed over at the switch to diskless
	bucketEvents        bucket = 18 // index of a log entry -> Event
	bucketGroups        bucket = 19 // group id -> Group
	bucketGroupStates   bucket = 20 // group -> what its coordinator keeps
	bucketGroupOffsets  bucket = 21 // group, topic id, partition -> GroupOffset
	bucketTrash         bucket = 22 // purge_at, topic id -> nothing
	bucketAccess        bucket = 23 // metaKey -> Access
	bucketUsers         bucket = 24 // name -> User
	bucketACLs          bucket = 25 // ACL -> nothing
	bucketInlineFiles   bucket = 26 // file id -> the logs that got batches in it
	bucketInlineBytes   bucket = 27 // file id, number -> a chunk of its content
	bucketGatheredFiles bucket = 28 // when it lost its last batch, file id -> nothing
	bucketLineage       bucket = 29 // metaKey -> Lineage

	bucketTransactions       bucket = 30 // transactional id -> Transaction
	bucketOpenTransactions   bucket = 31 // started_at, transactional id -> nothing
	bucketTransactionLogs    bucket = 32 // producer id, log id -> TransactionLog
	bucketUnstableOffsets    bucket = 33 // log id, first offset of an open transaction -> producer id
	bucketAborts             bucket = 34 // topic id, partition, class, first offset -> Abort
	bucketTransactionGroups  bucket = 35 // producer id, group id -> nothing
	bucketPendingOffsets     bucket = 36 // group, topic id, partition, producer id -> GroupOffset
	bucketTransactionOffsets bucket = 37 // producer id, group, topic id, partition -> nothing

	bucketQuotas bucket = 38 // QuotaEntity -> Quota; quotaTotalsKey -> QuotaTotals

	bucketGroupMembers bucket = 39 // group, member id -> what its coordinator keeps
	bucketGroupConfigs bucket = 40 // group id -> its config

	bucketFileUsage  bucket = 41 // file id -> Usage; metaKey -> their totals
	bucketFilePlaces bucket = 42 // file id, number -> places of its batches
	bucketDeadFiles  bucket = 43 // class, since when it has dead bytes, file id -> nothing

	bucketSharePartitions bucket = 44 // group, topic id, partition -> SharePartition
	bucketShareMembers    bucket = 45 // group, member id -> its client id
	bucketShareClients    bucket = 46 // client id -> how many members have it; metaKey -> their version

	bucketHolds     bucket = 47 // metaKey -> Holds
	bucketSchemaIDs bucket = 48 // metaKey -> the highest id of a schema

	bucketDeletedUsers bucket = 49 // name -> DeletedUser

	bucketIcebergTables  bucket = 50 // table id -> Table
	bucketIcebergNames   bucket = 51 // name -> table id
	bucketIcebergTopics  bucket = 52 // topic id -> table id
	bucketIcebergOffsets bucket = 53 // table id, partition -> TableOffset

	bucketIcebergErasures bucket = 54 // topic id, sequence number -> TopicErasure

	bucketCount = 55
)

// bucketTable describes each bucket, and is the only place that spells their names.
//
// logical marks the buckets whose rows make up the digest. The others are indexes, which are derived from the logical
// rows and verified by Check, and events, which only record history.
//
// fill is how full bbolt leaves a page when it splits: 1 where keys are only appended, 0 (bbolt's default of half)
// where they arrive in any order, and 0.75 for batches, which are appended at the end of each log. With 0.75 and blocks
// of 32, the state takes about 60 bytes a batch; with half it takes 69 (BenchmarkPageUse).
//
// late marks the buckets that are created only with their first row, so that a release which does not know them can
// still open the file of a cluster that does not use them.
var bucketTable = [bucketCount]struct {
	name    string
	logical bool
	fill    float64
	late    bool
}{
	bucketMeta:          {name: "meta"},
	bucketTopics:        {name: "topics", logical: true},
	bucketTopicNames:    {name: "topic_names"},
	bucketLogs:          {name: "logs", logical: true},
	bucketDeletedLogs:   {name: "deleted_logs"},
	bucketBatches:       {name: "batches", logical: true, fill: 0.75},
	bucketBatchTimes:    {name: "batch_times"},
	bucketFiles:         {name: "files", logical: true, fill: 1},
	bucketFileKeys:      {name: "file_keys"},
	bucketDeletingFiles: {name: "deleting_files", fill: 1},
	bucketReplays:       {name: "replays", logical: true, fill: 1},
	bucketProducers:     {name: "producers", logical: true},
	bucketFences:        {name: "fences", logical: true},
	bucketFenceTimes:    {name: "fence_times", fill: 1},
	bucketBrokers:       {name: "brokers", logical: true, late: true},
	bucketRegistrations: {name: "registrations", logical: true, late: true},
	bucketReplicas:      {name: "replicas", late: true},
	bucketSealProducers: {name: "seal_producers", logical: true, late: true},
	bucketEvents:        {name: "events", fill: 1, late: true},
	bucketGroups:        {name: "groups", logical: true, late: true},
	bucketGroupStates:   {name: "group_states", logical: true, late: true},
	bucketGroupOffsets:  {name: "group_offsets", logical: true, late: true},
	bucketTrash:         {name: "trash", late: true},
	bucketAccess:        {name: "access", logical: true, late: true},
	bucketUsers:         {name: "users", logical: true, late: true},
	bucketACLs:          {name: "acls", logical: true, late: true},
	bucketInlineFiles:   {name: "inline_files", logical: true, fill: 1, late: true},
	bucketInlineBytes:   {name: "inline_bytes", logical: true, fill: 1, late: true},
	bucketGatheredFiles: {name: "gathered_files", fill: 1, late: true},
	bucketLineage:       {name: "lineage", logical: true, late: true},

	bucketTransactions:       {name: "transactions", logical: true, late: true},
	bucketOpenTransactions:   {name: "open_transactions", late: true},
	bucketTransactionLogs:    {name: "transaction_logs", logical: true, late: true},
	bucketUnstableOffsets:    {name: "unstable_offsets", late: true},
	bucketAborts:             {name: "aborts", logical: true, fill: 0.75, late: true},
	bucketTransactionGroups:  {name: "transaction_groups", logical: true, late: true},
	bucketPendingOffsets:     {name: "pending_offsets", logical: true, late: true},
	bucketTransactionOffsets: {name: "transaction_offsets", late: true},

	bucketQuotas: {name: "quotas", logical: true, late: true},

	bucketGroupMembers: {name: "group_members", logical: true, late: true},
	bucketGroupConfigs: {name: "group_configs", logical: true, late: true},

	bucketFileUsage:  {name: "file_usage", fill: 1, late: true},
	bucketFilePlaces: {name: "file_places", fill: 1, late: true},
	bucketDeadFiles:  {name: "dead_files", late: true},

	bucketSharePartitions: {name: "share_partitions", logical: true, late: true},
	bucketShareMembers:    {name: "share_members", logical: true, late: true},
	bucketShareClients:    {name: "share_clients", logical: true, late: true},

	bucketHolds:     {name: "holds", logical: true, late: true},
	bucketSchemaIDs: {name: "schema_ids", logical: true, late: true},

	bucketDeletedUsers: {name: "deleted_users", logical: true, late: true},

	bucketIcebergTables:  {name: "iceberg_tables", logical: true, late: true},
	bucketIcebergNames:   {name: "iceberg_names", late: true},
	bucketIcebergTopics:  {name: "iceberg_topics", late: true},
	bucketIcebergOffsets: {name: "iceberg_offsets", logical: true, late: true},

	bucketIcebergErasures: {name: "iceberg_erasures", logical: true, late: true},
}

// metaKey is the one key of the buckets that have a single row, such as bucketMeta.
var metaKey = []byte("state")

func (b bucket) String() string { return bucketTable[b].name }
