package mix

// Situation is a rare event that the seeds are meant to bring about.
type Situation string

var situations []Situation

func situation(name Situation) Situation {
	situations = append(situations, name)
	return name
}

// Situations returns all that the clients can reach.
func Situations() []Situation { return situations }

var (
	repeatedBatch     = situation("a stored batch is sent again")
	unknownBatch      = situation("a batch is stored, and its producer gets an error")
	sequenceGap       = situation("a batch that skips a sequence number is rejected")
	formerEpoch       = situation("a batch of a former epoch is rejected")
	unknownCommit     = situation("a transaction commits, and its producer gets an error")
	fencedProducer    = situation("a fenced producer tries to commit")
	timedOut          = situation("a transaction times out")
	openTransaction   = situation("a fetch ends at an open transaction")
	overtakenReader   = situation("the log start overtakes a reader")
	foundByTime       = situation("a look-up by time finds a record")
	compactedLog      = situation("a log is compacted to one record for each key")
	expiredLog        = situation("retention empties a log")
	addedPartition    = situation("a topic gains a partition under load")
	undeletedTopic    = situation("a deleted topic is restored")
	recreatedTopic    = situation("a deleted topic's name is used again")
	unknownOffset     = situation("an offset is committed, and its client gets an error")
	removedFromFeed   = situation("the offsets feed has a tombstone")
	comparedFeed      = situation("the offsets feed is compared with the state")
	redelivered       = situation("a share group delivers a record again")
	copiedDeadLetter  = situation("a dead letter is compared with its record")
	exhaustedRecord   = situation("a record reaches the delivery limit, and gets a dead letter")
	doubledDeadLetter = situation("a dead letter is written again")
	fencedThread      = situation("the earlier owner of a task cannot commit its offset")
	comparedTable     = situation("a table is compared with its topic")
	comparedUpserts   = situation("an upsert table is compared with its topic")
	comparedLineage   = situation("the row ids of a v3 table are compared with earlier versions")
	keptLargeValue    = situation("an update leaves out a large value")
	rewrittenTable    = situation("a table is rewritten")
	declaredByRewrite = situation("a rewrite applies declared types")
	comparedWidening  = situation("a version in the middle of a widening is compared with its topic")
	reportedGap       = situation("a table reports a gap")
	purgedErasure     = situation("the files with erased rows are deleted")
	repairedTable     = situation("a table loses its current metadata")
	lostByRestore     = situation("a restore loses acknowledged records")
	emptiedCluster    = situation("all that was stored for deleted topics is gone")
	emptiedBucket     = situation("the bucket has no records left, orphans included")
	completedTour     = situation("all administrative requests are checked")
	unauthorizedWrite = situation("a user without permission is rejected")
)

// The situations of the clients that provoke races.
var (
	rejectedMembers = map[protocol]Situation{
		classicProtocol:  situation("a replaced member of the classic protocol cannot commit"),
		consumerProtocol: situation("a replaced member of the consumer protocol cannot commit"),
		streamsProtocol:  situation("a replaced member of the streams protocol cannot commit"),
	}
	unstableOffset        = situation("an offset fetch meets pending offsets")
	rejectedAfterUnknown  = situation("an offset commit of unknown outcome is followed by a rejected one")
	failedAfterUnknownEnd = situation("an EndTxn of unknown outcome is followed by one that fails")
	wokenFetch            = situation("a single record wakes a waiting fetch")
	cleanShutdown         = situation("a broker shuts down under producers with acks=0")
	groupHandedOver       = situation("a group is available right after its coordinator has shut down")
	contestedPartition    = situation("a member gets a partition from a group's new coordinator")
)

// The situations of stale transactional producers.
var (
	rejectedZombies = map[staleCause]Situation{
		causeFenced:    situation("a request of a fenced producer is rejected"),
		causeBumped:    situation("a request from before an epoch bump is rejected"),
		causeTimedOut:  situation("a request of a transaction that has timed out is rejected"),
		causeCommitted: situation("a request of a committed transaction is rejected"),
		causeAborted:   situation("a request of an aborted transaction is rejected"),
	}
	rejectedReinitialization = situation("InitProducerId with a stale id and epoch is rejected")
)
