package broker

// The versions of the requests by which libraries are recognized.
const (
	kafkajsMetadata        = 6
	kafkajsProduce         = 7
	kafkajsFindCoordinator = 2
	kafkajsHeartbeat       = 3
	kafkajsTxnOffsetCommit = 1
	platformaticMetadata   = 12
	kafkaGoWriterMetadata  = 8
	saramaKeepsOrder       = 8
)
