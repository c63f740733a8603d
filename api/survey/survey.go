package survey

import (
	"slices"
	"strings"
)

// unknown is a number or a time that cannot be told.
const unknown = -1

// Overview is the whole cluster, as far as one node's state has come.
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

// Survey is the result of one walk. It never changes.
type Survey struct {
	all    Overview
	groups map[string]int // places in all.Groups
	marks  []*mark        // oldest first
	// switching is when each topic that is being switched was first seen so.
	switching map[string]int64
}

func noSurvey() *Survey { return &Survey{all: Overview{SurveyedAt: unknown}} }

// Select is the survey with at most limit rows in each list. Topics and groups have match in their
// names; if topic is given, they are that topic and its readers.
func (s *Survey) Select(limit int, match, topic string) Overview {
	o := s.all
	o.Topics = first(o.Topics, limit, func(t *TopicSize) bool {
		return strings.Contains(t.TopicName, match) && (topic == "" || t.TopicName == topic)
	})
	o.Groups = first(o.Groups, limit, func(g *GroupLag) bool {
		return strings.Contains(g.GroupID, match) && (topic == "" || slices.Contains(g.topics, topic))
	})
	o.BytesWritten = slices.Clone(o.BytesWritten)
	o.Waiting = slices.Clone(o.Waiting)
	for i, b := range o.Waiting {
		o.Waiting[i].Items = slices.Clone(b.Items[:min(limit, len(b.Items))])
	}
	return o
}

// Group is the row of one group.
func (s *Survey) Group(id string) (GroupLag, bool) {
	i, ok := s.groups[id]
	if !ok {
		return GroupLag{}, false
	}
	return s.all.Groups[i], true
}

func first[T any](all []T, limit int, wanted func(*T) bool) (found []T) {
	for i := 0; i < len(all) && len(found) < limit; i++ {
		if wanted(&all[i]) {
			found = append(found, all[i])
		}
	}
	return found
}
