package survey

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// GroupLag is how far one consumer group is behind in the topics in which it has a commit or an assignment.
type GroupLag struct {
	GroupID        string `json:"group_id"`
	Type           string `json:"type,omitzero" doc:"classic, consumer, share or streams."`
	Members        int32  `json:"members"`
	EmptySince     int64  `json:"empty_since" doc:"Unix ms; -1 while the group has members."`
	Partitions     int64  `json:"partitions" doc:"Partitions of the group's topics, with or without a committed offset."`
	LagRecords     int64  `json:"lag_records" doc:"The sum over the group's partitions."`
	LagMs          int64  `json:"lag_ms" doc:"The maximum over the group's partitions."`
	Estimated      bool   `json:"estimated" doc:"True if the lag of any of the group's partitions is an upper bound."`
	WorstTopic     string `json:"worst_topic" doc:"With worst_partition: the partition with the highest lag; empty if there is no lag."`
	WorstPartition int32  `json:"worst_partition"`
	Trend          string `json:"trend" doc:"Trend of lag_ms within window_ms: growing, shrinking or steady; empty if not yet known."`
	RecordsRead    int64  `json:"records_read" doc:"Within window_ms, without resets; -1 when the group, its members or some of its partitions are new."`
	CommittedAt    int64  `json:"committed_at" doc:"Unix ms of the group's last commit; -1 if there is none."`

	TrashedTopics []string `json:"trashed_topics,omitzero" doc:"Topics in the trash in which the group has offsets. They add no lag."`

	generation int32
	movement   movement
	commits    int64 // partitions with a commit
	offsetSum  int64 // the sum of its committed offsets and of the offset gaps ahead, so that crossing a gap reads no records
	topics     []string
	lags       []topicLag     // the lag in each of topics
	details    []topicDetails // likewise
}

// topicLag is how far a group is behind in one topic.
type topicLag struct{ records, ms int64 }

// topicDetails is the rest of what one topic contributes to a group's totals.
type topicDetails struct {
	partitions, committedAt int64
	worstPartition          int32
	estimated               bool
}

// add adds one partition's lag to the group's totals. The partitions of a topic must be added consecutively.
func (g *GroupLag) add(p PartitionLag) {
	if p.trashed {
		if n := len(g.TrashedTopics); n == 0 || g.TrashedTopics[n-1] != p.TopicName {
			g.TrashedTopics = append(g.TrashedTopics, p.TopicName)
		}
		return
	}
	g.Partitions++
	if p.Offset >= 0 {
		g.commits++
	}
	g.Estimated = g.Estimated || p.Estimated
	g.LagRecords += p.LagRecords
	g.offsetSum += min(max(0, p.Offset), p.HighWatermark) + p.GapOffsets // a client may commit any number
	g.CommittedAt = max(g.CommittedAt, p.CommittedAt)
	if p.LagMs > g.LagMs {
		g.LagMs = p.LagMs
		g.WorstTopic = p.TopicName
		g.WorstPartition = p.Partition
	}
	if n := len(g.topics); n == 0 || g.topics[n-1] != p.TopicName {
		g.topics = append(g.topics, p.TopicName)
		g.lags = append(g.lags, topicLag{})
		g.details = append(g.details, topicDetails{committedAt: unknown})
	}
	lag := &g.lags[len(g.lags)-1]
	details := &g.details[len(g.details)-1]
	details.partitions++
	details.committedAt = max(details.committedAt, p.CommittedAt)
	details.estimated = details.estimated || p.Estimated
	if p.LagMs > lag.ms {
		details.worstPartition = p.Partition
	}
	lag.records += p.LagRecords
	lag.ms = max(lag.ms, p.LagMs)
}

func groupType(g *store.Group) string {
	switch {
	case g.Consumer:
		return ops.ConsumerGroupType
	case g.Share:
		return ops.ShareGroupType
	case g.Streams:
		return ops.StreamsGroupType
	}
	return "classic"
}

// byLag orders groups by their lag, highest first.
func byLag(a, b GroupLag) int {
	return cmp.Or(cmp.Compare(b.LagMs, a.LagMs), cmp.Compare(b.LagRecords, a.LagRecords), cmp.Compare(a.GroupID, b.GroupID))
}

// scanGroups computes the lag of every group, and sorts the groups by it, highest first. One group may span several
// transactions. All time lags refer to the same moment, so that groups with equal lags keep their order from one survey to the next.
func (sc *scan) scanGroups() error {
	var from string
	var sum GroupLag
	var next *store.LogKey // where to resume, if the last transaction ended inside sum's group
	all := &sc.result.all
	err := sc.inTransactions(func(tx *store.ReadTx) error {
		return tx.Groups(from, func(id string, g *store.Group) (_ bool, err error) {
			if next == nil || sum.GroupID != id {
				sum = GroupLag{
					GroupID: id, Type: groupType(g), Members: g.Members, EmptySince: g.EmptySince,
					RecordsRead: unknown, CommittedAt: unknown, generation: g.Generation,
				}
				next = &store.LogKey{}
			}
			from = id
			if next, err = sc.lags(tx, id, g, *next, &sc.rowsLeft, all.SurveyedAt, sum.add); err != nil || next != nil {
				return false, err
			}
			all.Groups = append(all.Groups, sum)
			from = id + "\x00"            // the smallest id after this one
			sc.rowsLeft -= int(g.Members) // each member's row was decoded to get its assignment
			return sc.spendRow(), nil
		})
	})
	slices.SortFunc(all.Groups, byLag)
	for i := range all.Groups {
		sc.result.groups[all.Groups[i].GroupID] = i
	}
	all.GroupCount = int64(len(all.Groups))
	return err
}
