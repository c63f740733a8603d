package ops

// The feature levels that introduced the rules which the tests exercise.
const (
	TiersLevel               = 3
	GroupsLevel              = 4
	MergesLevel              = 4
	UndeleteLevel            = 5
	AccessLevel              = 5
	InlineLevel              = 6
	RetentionLevel           = 7
	KafkaLevel               = 7
	AppendTimeLevel          = 7
	ArchiveLevel             = 7
	TransactionsLevel        = 7
	TransactionNumberLevel   = 8
	CompactionLevel          = 7
	BulkLevel                = 7
	TransientLevel           = 7
	LagLevel                 = 7
	QuotasLevel              = 7
	TopicDefaultsLevel       = 7
	ConsumerGroupsLevel      = 7
	InheritedConfigLevel     = 8
	GroupLifetimeLevel       = 8
	FindTopicsLevel          = 8
	ReplicationFactorLevel   = 8
	ReplicaListsLevel        = 10
	GroupHandoverLevel       = 8
	MergeRangesLevel         = 8
	InlineCompressionLevel   = 8
	InlineBudgetLevel        = 8
	RecompressionLevel       = 8
	ReclaimLevel             = 8
	MigrationLevel           = 8
	ShareGroupsLevel         = 8
	HealthLevel              = 9
	HealthEvidenceLevel      = 10
	BrokerReleasesLevel      = 11
	DeadLettersLevel         = 11
	StreamsGroupsLevel       = 11
	StrandedObjectsLevel     = 11
	PrunedTopicsLevel        = 10
	SourceDefaultsLevel      = 10
	SharePinLevel            = 9
	GroupPartitionsLevel     = 9
	HoldsLevel               = 9
	SchemaIDsLevel           = 9
	SubjectACLsLevel         = 9
	GroupACLsLevel           = 9
	TablesLevel              = 9
	TableRewritesLevel       = 10
	TableErasuresLevel       = 10
	TableMissesLevel         = 11
	LostRecordsLevel         = 11
	OffsetsFeedLevel         = 11
	CompressedRequestsLevel  = 12
	TableColumnTypesLevel    = 12
	TopicConfigDefaultsLevel = 12
	MutationQuotasLevel      = 12
	TableGlueLevel           = 12
	ProducerFilterLevel      = 9
	ClockLevel               = 3
	EventsFeatureLevel       = 2
)

// SharesNames is TEMPORARY.
func SharesNames(level uint64) bool { return rules(level).sharesNames() }
