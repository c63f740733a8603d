package survey

import (
	"slices"

	"github.com/cpnode/cpnode/ops"
)

// trendUnknown is the trend of a group of which some topics are left out. Baselines have only the sums of a group.
const trendUnknown = "unknown"

// Restrict returns the survey without the topics, groups and transactions for which visible is false, and with totals of the rest.
// visible gets the resource type of an ACL and a name. What belongs to no topic, such as objects, goes by the cluster's resource.
func (s *Survey) Restrict(visible func(resourceType, name string) bool) *Survey {
	seesCluster := visible(ops.ResourceCluster, ops.ClusterName)
	o := Overview{SurveyedAt: s.all.SurveyedAt, WindowMs: s.all.WindowMs}
	if seesCluster {
		o.TookMs = s.all.TookMs
		o.BytesWritten = s.all.BytesWritten
	}
	for i := range s.all.Topics {
		if t := &s.all.Topics[i]; visible(ops.ResourceTopic, t.TopicName) {
			o.addTopic(t)
		}
	}
	for i := range s.all.Groups {
		if g := &s.all.Groups[i]; visible(ops.ResourceGroup, g.GroupID) {
			o.Groups = append(o.Groups, g.Restrict(visible))
		}
	}
	slices.SortFunc(o.Groups, byLag) // the order must not reveal the lag in hidden topics either
	o.GroupCount = int64(len(o.Groups))
	groups := make(map[string]int, len(o.Groups))
	for i := range o.Groups {
		groups[o.Groups[i].GroupID] = i
		o.addRecordsRead(&o.Groups[i])
	}
	for _, b := range s.all.Waiting {
		part := b.restrict(visible, seesCluster)
		if b.Kind == kindTransaction {
			for i := range part.Items {
				part.Items[i].restrictTransaction(visible, seesCluster)
			}
		}
		o.Waiting = append(o.Waiting, part)
	}
	o.Waiting = slices.DeleteFunc(o.Waiting, func(b Backlog) bool { return b.Kind == kindTransaction && b.Count == 0 && !b.Incomplete })
	return &Survey{all: o, groups: groups}
}

// restrictTransaction removes the hidden topics and their partitions. If the scan has not looked up the topics, the count of partitions
// requires the permission on the cluster.
func (item *WaitingItem) restrictTransaction(visible func(resourceType, name string) bool, seesCluster bool) {
	if item.partitionsByTopic == nil && seesCluster {
		return
	}
	item.Topics = slices.DeleteFunc(slices.Clone(item.Topics), func(topic string) bool { return !visible(ops.ResourceTopic, topic) })
	item.Partitions = 0
	for topic, partitions := range item.partitionsByTopic {
		if visible(ops.ResourceTopic, topic) {
			item.Partitions += partitions
		}
	}
}

func (o *Overview) addTopic(t *TopicSize) {
	o.Topics = append(o.Topics, *t)
	o.TopicCount++
	o.PartitionCount += t.Partitions
	o.Bytes += t.Bytes
	o.RecordsWritten += t.RecordsWritten
	o.BytesPerSecond += t.BytesPerSecond
	o.MonthBytes = min(o.MonthBytes+t.MonthBytes, maxForecast)
}

// Restrict returns the group's lag in the topics for which visible, as in [Survey.Restrict], is true. If that leaves one out, the
// group's rate and trend are unknown.
func (g *GroupLag) Restrict(visible func(resourceType, name string) bool) GroupLag {
	isHidden := func(topic string) bool { return !visible(ops.ResourceTopic, topic) }
	trashed := slices.DeleteFunc(slices.Clone(g.TrashedTopics), isHidden)
	if len(trashed) == 0 {
		trashed = nil
	}
	if !slices.ContainsFunc(g.topics, isHidden) {
		whole := *g
		whole.TrashedTopics = trashed
		return whole
	}
	part := GroupLag{
		GroupID: g.GroupID, Type: g.Type, Members: g.Members, EmptySince: g.EmptySince,
		Trend: trendUnknown, RecordsRead: unknown, CommittedAt: unknown, TrashedTopics: trashed,
	}
	for i, topic := range g.topics {
		if isHidden(topic) {
			continue
		}
		lag := g.lags[i]
		details := g.details[i]
		part.topics = append(part.topics, topic)
		part.lags = append(part.lags, lag)
		part.details = append(part.details, details)
		part.Partitions += details.partitions
		part.LagRecords += lag.records
		part.Estimated = part.Estimated || details.estimated
		part.CommittedAt = max(part.CommittedAt, details.committedAt)
		if lag.ms > part.LagMs {
			part.LagMs = lag.ms
			part.WorstTopic = topic
			part.WorstPartition = details.worstPartition
		}
	}
	return part
}

func (b *Backlog) restrict(visible func(resourceType, name string) bool, seesCluster bool) Backlog {
	part := Backlog{Kind: b.Kind}
	resourceType := ops.ResourceTopic
	switch b.Kind {
	case kindClean:
		if seesCluster {
			return *b
		}
		return part
	case kindTransaction:
		resourceType = ops.ResourceTransactionalID
		part.Incomplete = b.Incomplete
	}
	for _, item := range b.Items {
		if visible(resourceType, item.Name) {
			part.add(item)
		}
	}
	if seesCluster { // the scan reads only the oldest transactions
		part.Count += b.Count - int64(len(b.Items))
	}
	return part
}
