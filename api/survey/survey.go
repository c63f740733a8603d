package survey

import (
	"slices"

	"github.com/cpnode/cpnode/api/console"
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
	RecordsRead    int64 `json:"records_read" doc:"The sum over the groups whose records_read is known."`
	BytesPerSecond int64 `json:"bytes_per_second,omitzero" doc:"The sum over all topics."`
	MonthBytes     int64 `json:"month_bytes,omitzero" doc:"The sum over all topics."`

	RecordsReadIncomplete bool `json:"records_read_incomplete,omitzero" doc:"records_read omits a group that has members."`

	BytesWritten []int64 `json:"bytes_written" doc:"Size of the objects that were committed in each 2 s of up to two minutes, oldest first."`

	MatchingTopics int64 `json:"matching_topics,omitzero" doc:"The length of topics without offset and limit; absent = 0."`
	MatchingGroups int64 `json:"matching_groups,omitzero" doc:"The length of groups without offset and limit; absent = 0."`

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
}

func emptySurvey() *Survey { return &Survey{all: Overview{SurveyedAt: unknown}} }

// Selection chooses one page of each list of an overview.
type Selection struct {
	Offset, Limit int64
	// Match is the text of a search, as for console.Matcher.
	Match string
	// Topic, unless it is empty, selects only that topic and the groups that consume it.
	Topic string
	// Sort orders the lists that have this sort key.
	Sort       string
	Descending bool
}

// Select returns the overview with the selected rows of each list. The totals cover all rows.
func (s *Survey) Select(by Selection) Overview {
	o := s.all
	matches := console.Matcher(by.Match)
	topics := sortedCopy(o.Topics, topicOrders[by.Sort], by.Descending)
	o.Topics, o.MatchingTopics = console.Page(topics, by.Offset, by.Limit, func(t *TopicSize) bool {
		return (by.Topic == "" || t.TopicName == by.Topic) && matches(t.TopicName)
	})
	groups := sortedCopy(o.Groups, groupOrders[by.Sort], by.Descending)
	o.Groups, o.MatchingGroups = console.Page(groups, by.Offset, by.Limit, func(g *GroupLag) bool {
		return (by.Topic == "" || slices.Contains(g.topics, by.Topic)) && matches(g.GroupID)
	})
	o.BytesWritten = slices.Clone(o.BytesWritten)
	o.Waiting = slices.Clone(o.Waiting)
	for i := range o.Waiting {
		b := &o.Waiting[i]
		b.Items, b.Matching = console.Page(b.Items, by.Offset, by.Limit, func(item *WaitingItem) bool { return matches(item.Name) })
	}
	return o
}

// AllTopics returns the overview with all topics, and without the other lists.
func (s *Survey) AllTopics() Overview {
	o := s.all
	o.Topics = slices.Clone(o.Topics)
	o.Groups = nil
	o.Waiting = nil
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
