package topicadmin

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"strings"

	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// maxSuffixesTried bounds the search for the name that a table will get.
const maxSuffixesTried = 20

var tableSuffix = regexp.MustCompile(`^_[0-9]+$`)

// findTable returns nil if there is no such table, or it cannot be described.
func findTable(ctx context.Context, plane Plane, r *ops.DescribeTableRequest) (*ops.DescribeTableResponse, error) {
	t, err := plane.DescribeTable(ctx, r)
	if err != nil || t.Error != ops.None {
		return nil, err
	}
	return t, nil
}

// tableNameWarnings warns if a config that enables a topic's table leaves it with a suffix, because another table has the name, or
// renames the table of a deleted topic. It may be called before or after the change. Only afterwards does it notice another
// table that the user may not describe.
func (p *Planner) tableNameWarnings(ctx context.Context, topic string, config map[string]string) []string {
	if !topicconfig.TableEnable.Of(config) {
		return nil
	}
	plain := ops.PlainTableName(topic)
	own, _ := findTable(ctx, p.Plane, &ops.DescribeTableRequest{TopicName: topic})
	if own != nil && !tableSuffix.MatchString(strings.TrimPrefix(own.Name, plain)) {
		return nil
	}
	if own == nil && !p.mayDescribeTable(ctx, plain) {
		return nil
	}
	other, err := findTable(ctx, p.Plane, &ops.DescribeTableRequest{Name: plain})
	isHidden := own != nil && ops.HasCode(err, ops.Unauthorized)
	if other == nil && !isHidden {
		return nil
	}
	// From feature level 13, the table of an earlier topic yields its name.
	if own == nil && other.HasLevel13 && (other.Superseded || other.TopicName == topic) {
		return []string{fmt.Sprintf("topic %s gets the table name kafka.%s, so the table of the deleted topic %s is renamed; "+
			"`cpnode table list` shows its new name", topic, plain, other.TopicName)}
	}
	var name string
	if own != nil {
		name = own.Name
	} else {
		name = freeTableName(ctx, p.Plane, plain)
	}
	return []string{fmt.Sprintf("topic %[1]s gets the table kafka.%[3]s, because an older table is named kafka.%[2]s, "+
		"and queries of that name read the older one; to give the name to the new table, run "+
		"`cpnode table rename kafka.%[2]s %.196[2]s_old` and then `cpnode table rename kafka.%[3]s %[2]s`", topic, plain, name)}
}

// mayDescribeTable reports whether a request for a table's name would be permitted, so that a permitted change causes no denial.
func (p *Planner) mayDescribeTable(ctx context.Context, name string) bool {
	if p.cachedViewer(ctx).SeesAllTopics {
		return true
	}
	tables := p.cachedTables(ctx)
	return !tables.isListed || tables.names[name]
}

// tableErasureWarnings warns if a config enables a table in a cluster that bounds how long deleted records stay. A user who may not
// describe the cluster gets no warning, so the leader logs one too.
func (p *Planner) tableErasureWarnings(ctx context.Context, topic string, config map[string]string) []string {
	if !topicconfig.TableEnable.Of(config) || !p.hasErasureBound(ctx) {
		return nil
	}
	return []string{fmt.Sprintf("reclaim.max.dead.age.ms does not cover the table of topic %s, which keeps the rows of deleted records "+
		"until `cpnode table erase` removes them", topic)}
}

// tableChangeWarnings precede a change of an existing topic's config. They warn if a new upsert table would miss the keys of deleted
// records, and if a declared type does not apply to an existing table at once.
func tableChangeWarnings(ctx context.Context, plane Plane, topic *ops.TopicInfo, change map[string]string) []string {
	config := map[string]string{}
	maps.Copy(config, topic.Config)
	maps.Copy(config, change)
	types := topicconfig.TableColumnTypes
	declares := types.Text(config) != "" && types.Text(config) != types.Text(topic.Config)
	enablesUpserts := topicconfig.TableEnable.Of(change) && topicconfig.TableMode.Of(config) == topicconfig.ModeUpsert
	if !declares && !enablesUpserts {
		return nil
	}
	t, _ := findTable(ctx, plane, &ops.DescribeTableRequest{TopicName: topic.TopicName})
	switch {
	case t != nil && declares && t.Totals.Rows > 0 && types.IsValid(types.Text(config)):
		return []string{fmt.Sprintf("a field that has a column keeps its type until you run `cpnode table rewrite %s`", topic.TopicName)}
	case t != nil || !enablesUpserts:
		return nil
	}
	if deleted := deletedOffsets(ctx, plane, topic); deleted > 0 {
		return []string{fmt.Sprintf("topic %s has deleted its first %s, so the upsert table has no row for a key without a later record; "+
			"a complete copy of a database table needs a snapshot that begins after those offsets",
			topic.TopicName, words.Counted(deleted, "offset"))}
	}
	return nil
}

// deletedOffsets returns the sum of the log start offsets of a topic's first partitions, or 0 if those offsets cannot be read.
func deletedOffsets(ctx context.Context, plane Plane, topic *ops.TopicInfo) (sum int64) {
	const maxPartitions, earliest = 1000, -2
	request := &ops.ListOffsetsRequest{}
	for partition := range int32(min(topic.Partitions, maxPartitions)) {
		request.Requests = append(request.Requests, ops.ListOffset{TopicID: topic.TopicID, Partition: partition, Timestamp: earliest})
	}
	response, err := plane.ListOffsets(ctx, request)
	if err != nil {
		return 0
	}
	for _, listed := range response.Responses {
		sum += max(listed.Offset, 0)
	}
	return sum
}

func freeTableName(ctx context.Context, plane Plane, plain string) string {
	for suffix := 2; suffix < maxSuffixesTried; suffix++ {
		name := fmt.Sprint(plain, "_", suffix)
		if t, _ := findTable(ctx, plane, &ops.DescribeTableRequest{Name: name}); t == nil {
			return name
		}
	}
	return plain + "_N"
}

// tableStaysWarnings describe what the deletion of a topic means for its table.
func tableStaysWarnings(t *ops.DescribeTableResponse, permanent bool) (warnings []string) {
	warnings = append(warnings, fmt.Sprintf("the table kafka.%s stays, with its rows; `cpnode table drop %[1]s` deletes it", t.Name))
	if ms := topicconfig.TableRetentionMs.Of(t.Config); ms >= 0 {
		warnings = append(warnings,
			fmt.Sprintf("table.retention.ms=%d continues to drop the table's expired days, and cannot be changed without the topic", ms))
	}
	var pending int64
	for _, p := range t.Partitions {
		pending += p.PendingOffsets()
	}
	// From feature level 13, an active table reads from the trash.
	finishes := t.State == ops.TableActive && t.HasLevel13 && !permanent
	if pending > 0 && !finishes { // a transaction's marker has an offset, but gives no row
		warnings = append(warnings, fmt.Sprintf("this deletion drops up to %s: the table has not converted the topic's last records, "+
			"and will not get them", words.Counted(pending, "row")))
	}
	return warnings
}

// tableOfTopic returns the table of a live or deleted topic, or nil if there is no such table or it cannot be described.
// With oneOfMany, a single listing replaces the requests for all topics that have no table.
func (p *Planner) tableOfTopic(ctx context.Context, topic *ops.TopicInfo, oneOfMany bool) *ops.DescribeTableResponse {
	request := &ops.DescribeTableRequest{TopicName: topic.TopicName}
	needsListing := oneOfMany || topic.DeletedAt >= 0 // a name finds only the table of a live topic
	if needsListing && p.cachedTables(ctx).isListed {
		id, hasTable := p.tables.byTopic[topic.TopicID]
		if !hasTable {
			return nil
		}
		request = &ops.DescribeTableRequest{TableID: id}
	}
	t, _ := findTable(ctx, p.Plane, request)
	if t == nil || t.TopicID != topic.TopicID {
		return nil
	}
	return t
}
