package survey

import (
	"slices"
	"strings"
)

// unknown is the value of a number or a time that cannot be determined.
const unknown = -1

// Overview summarizes the whole cluster, as seen in one node's state.
type Overview struct {
	SurveyedAt int64 `json:"surveyed_at" doc:"Unix ms when the overview scan started; -1 while the first scan is running, and the other fields are not yet valid."`
	TookMs     int64 `json:"took_ms"`
	WindowMs   int64 `json:"window_ms" doc:"The period covered by records_written, records_read and trends; 0 for the first scan."`

	TopicCount     int64 `json:"topic_count"`
	PartitionCount int64 `json:"partition_count"`
	GroupCount     int64 `json:"group_count"`
	Bytes          int64 `json:"bytes" doc:"Total size of the batches of live topics."`
	RecordsWritten int64 `json:"records_written"`
	RecordsRead    int64 `json:"records_read" doc:"How far groups advanced their committed offsets."`
	BytesPerSecond int64 `json:"bytes_per_second,omitzero" doc:"The sum over all topics."`
	MonthBytes     int64 `json:"month_bytes,omitzero" doc:"The sum over all topics."`

	BytesWritten []int64 `json:"bytes_written" doc:"Size of the objects that were committed in each 2 s of up to two minutes, oldest first."`

	Groups  []GroupLag  `json:"groups" doc:"Highest lag first, unless sorted."`
	Topics  []TopicSize `json:"topics" doc:"Largest first, unless sorted."`
	Waiting []Backlog   `json:"waiting" doc:"One of each kind."`
}

// Survey is the result of one scan of the state. It is immutable.
type Survey struct {
	all       Overview
	groups    map[string]int // indexes into all.Groups, by group id
	baselines []*baseline    // oldest first
	// switching holds, for each topic that is being switched to diskless, when a scan first saw that.
	switching map[string]int64
	// transactions has the partition count of each topic, by transactional id. It lacks those beyond maxTransactionPartitions.
	transactions map[string]map[string]int64
}

func emptySurvey() *Survey { return &Survey{all: Overview{SurveyedAt: unknown}} }

// Select returns the overview with at most limit rows in each list. It includes only topics and groups whose names contain
// match. If topic is not empty, it includes only that topic and the groups that consume it.
func (s *Survey) Select(limit int, match, topic string) Overview {
	o := s.all
	o.Topics = firstMatching(o.Topics, limit, func(t *TopicSize) bool {
		return strings.Contains(t.TopicName, match) && (topic == "" || t.TopicName == topic)
	})
	o.Groups = firstMatching(o.Groups, limit, func(g *GroupLag) bool {
		return strings.Contains(g.GroupID, match) && (topic == "" || slices.Contains(g.topics, topic))
	})
	o.BytesWritten = slices.Clone(o.BytesWritten)
	o.Waiting = slices.Clone(o.Waiting)
	for i, b := range o.Waiting {
		o.Waiting[i].Items = slices.Clone(b.Items[:min(limit, len(b.Items))])
	}
	return o
}

// Group returns the lag of one group, and false if the survey does not have it.
func (s *Survey) Group(id string) (GroupLag, bool) {
	i, ok := s.groups[id]
	if !ok {
		return GroupLag{}, false
	}
	return s.all.Groups[i], true
}

// firstMatching returns the first elements for which wanted is true, up to limit.
func firstMatching[T any](all []T, limit int, wanted func(*T) bool) (found []T) {
	for i := 0; i < len(all) && len(found) < limit; i++ {
		if wanted(&all[i]) {
			found = append(found, all[i])
		}
	}
	return found
}
