package survey

import (
	"cmp"
	"slices"
)

// These maps hold the ascending comparison for each sort key. A list whose map lacks the key keeps its default order.
var (
	topicOrders = map[string]func(a, b TopicSize) int{
		"name":       func(a, b TopicSize) int { return cmp.Compare(a.TopicName, b.TopicName) },
		"bytes":      func(a, b TopicSize) int { return cmp.Compare(a.Bytes, b.Bytes) },
		"partitions": func(a, b TopicSize) int { return cmp.Compare(a.Partitions, b.Partitions) },
		"records":    func(a, b TopicSize) int { return cmp.Compare(a.Records, b.Records) },
		"rate":       func(a, b TopicSize) int { return cmp.Compare(a.RecordsWritten, b.RecordsWritten) },
	}
	groupOrders = map[string]func(a, b GroupLag) int{
		"name":        func(a, b GroupLag) int { return cmp.Compare(a.GroupID, b.GroupID) },
		"lag_ms":      func(a, b GroupLag) int { return cmp.Compare(a.LagMs, b.LagMs) },
		"lag_records": func(a, b GroupLag) int { return cmp.Compare(a.LagRecords, b.LagRecords) },
		"members":     func(a, b GroupLag) int { return cmp.Compare(a.Members, b.Members) },
		"rate":        func(a, b GroupLag) int { return cmp.Compare(a.RecordsRead, b.RecordsRead) },
	}
)

// IsSortKey reports whether Select can order topics or groups by key.
func IsSortKey(key string) bool { return topicOrders[key] != nil || groupOrders[key] != nil }

// sortedCopy returns a sorted copy of rows, or rows itself if order is nil. Equal rows keep their order.
func sortedCopy[T any](rows []T, order func(a, b T) int, descending bool) []T {
	if order == nil {
		return rows
	}
	direction := 1
	if descending {
		direction = -1
	}
	// A stable sort of the rows themselves would move each of these large structs O(log² n) times.
	positions := make([]int, len(rows))
	for i := range positions {
		positions[i] = i
	}
	slices.SortFunc(positions, func(a, b int) int { return cmp.Or(direction*order(rows[a], rows[b]), a-b) })
	sorted := make([]T, len(rows))
	for i, position := range positions {
		sorted[i] = rows[position]
	}
	return sorted
}
