package group

import (
	"context"
	"strings"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// notReadyState is the state of a streams group whose tasks cannot be assigned.
const notReadyState = "NotReady"

// describedGroup is the output of `cpnode group describe -o json`. Only a node knows the fields that it adds.
type describedGroup struct {
	*kafkaclient.Group
	NotReady    string               `json:"not_ready,omitempty"`
	DeadLetters *console.DeadLetters `json:"dead_letters,omitempty"`
	Failed      *failedRecords       `json:"failed_records,omitempty"`
	Trashed     []trashedOffset      `json:"trashed_offsets,omitempty"`
}

// trashedOffset is a group's offset in a partition of a topic in the trash.
type trashedOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// trashedOffsets queries a node, because the Kafka protocol omits topics in the trash. If the node does not respond, it warns.
func (f *source) trashedOffsets(ctx context.Context, id string) (offsets []trashedOffset) {
	if !f.hasNode {
		return nil
	}
	err := f.eachLagPage(ctx, id, f.view.ReadOptions(), func(page *api.GetGroupLagResponse) {
		for _, p := range page.Trashed {
			offsets = append(offsets, trashedOffset{p.TopicName, p.Partition, p.Offset})
		}
	})
	if err != nil {
		output.Warn(f.s.Cmd, "the offsets in deleted topics are unknown: "+connection.ExplainNoAnswer(err).Error())
	}
	return offsets
}

// failedRecords counts the records that a share group has failed to process in the last five to ten minutes.
type failedRecords struct {
	Rejected     int64 `json:"rejected"`
	Exhausted    int64 `json:"exhausted"` // at the delivery limit
	DeadLettered int64 `json:"dead_lettered"`
	// Incomplete means that the counts are lower bounds.
	Incomplete bool `json:"incomplete,omitzero"`

	recentStart bool // as in console.ClientProblems
}

// failures sums the failed records in the topics that the user may describe. If the node does not respond, it warns and returns nil.
func (f *source) failures(ctx context.Context, id string) *failedRecords {
	problems, err := f.s.HTTP.ClientProblems(ctx)
	if err != nil {
		output.Warn(f.s.Cmd, "the number of failed records is unknown: "+connection.ExplainNoAnswer(err).Error())
		return nil
	}
	byEvent := map[string]int64{}
	for _, row := range problems.Failed {
		if row.GroupID == id {
			byEvent[row.Event] += row.Records
		}
	}
	return &failedRecords{
		Rejected: byEvent["rejected"], Exhausted: byEvent["exhausted"], DeadLettered: byEvent["dead_lettered"],
		Incomplete: problems.Incomplete.Failed, recentStart: problems.RecentStart,
	}
}

// explain adds the reason that a streams group is not ready, and a share group's failed records and dead-letter status. If no
// node provides them, it warns, because the rest is still worth showing.
func (f *source) explain(ctx context.Context, g *kafkaclient.Group) *describedGroup {
	described := &describedGroup{Group: g, Trashed: f.trashedOffsets(ctx, g.ID)}
	subject := "the status of dead-letter records"
	switch {
	case g.State == notReadyState:
		subject = "the reason that the group is not ready"
	case g.Type != kafkaclient.ShareType:
		return described
	case !f.hasNode && g.LagRecords == 0: // waiting records count as lag
		return described
	}
	if !f.hasNode {
		output.Warn(f.s.Cmd, subject+" is unknown: it requires --endpoints, with the same credentials as for Kafka")
		return described
	}
	shown, err := f.s.HTTP.VisibleGroup(ctx, g.ID)
	if err != nil {
		output.Warn(f.s.Cmd, subject+" is unknown: "+connection.ExplainNoAnswer(err).Error())
		return described
	}
	described.NotReady = shown.NotReady
	described.DeadLetters = shown.DeadLetters
	if g.Type == kafkaclient.ShareType {
		described.Failed = f.failures(ctx, g.ID)
	}
	return described
}

func printStatus(p *output.Printer, g *describedGroup) {
	if len(g.Trashed) > 0 {
		p.Linef("\noffsets in topics that are in the trash, which add no lag:")
		for _, o := range g.Trashed {
			p.Row(o.Topic, o.Partition, o.Offset)
		}
		p.Table("TOPIC", "PARTITION", "OFFSET")
	}
	if g.NotReady != "" {
		p.Linef("\nnot ready: %s", g.NotReady)
	}
	if g.Failed != nil {
		g.Failed.print(p)
	}
	d := g.DeadLetters
	if d == nil {
		return
	}
	p.Linef("\ndead-letter topic %s, %s%s waiting", d.Topic, atLeastIf(d.Incomplete), output.Counted(d.Waiting, "record"))
	if d.Problem != "" {
		p.Linef("  %s", strings.ReplaceAll(d.Problem, "`cpnode ", "`"+cli.Program+" "))
	}
}

// print prints nothing if no record is known to have failed, and no count is missing.
func (f *failedRecords) print(p *output.Printer) {
	if f.Rejected+f.Exhausted+f.DeadLettered == 0 && !f.Incomplete {
		return
	}
	period := "in the last 5 to 10 minutes"
	if f.recentStart {
		period += ", or since a broker started"
	}
	bound := atLeastIf(f.Incomplete)
	p.Linef("\nfailed records %s: %s%d rejected, %s%d at the delivery limit, %s%d dead-lettered",
		period, bound, f.Rejected, bound, f.Exhausted, bound, f.DeadLettered)
}

func atLeastIf(isLowerBound bool) string {
	if isLowerBound {
		return "at least "
	}
	return ""
}
