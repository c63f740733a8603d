package topic

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// ratePatience is how long a list waits for the second overview scan, from which on there are rates.
const ratePatience = 2 * time.Second

// topicList is the output of `cpnode topic list -o json`: that of list-topics, and more.
type topicList struct {
	Topics   []listedTopic `json:"topics"`
	Next     string        `json:"next"`
	WindowMs int64         `json:"window_ms"` // of records_written
}

// listedTopic has -1 for what is not known.
type listedTopic struct {
	ops.TopicInfo
	Bytes          int64 `json:"bytes"`
	Records        int64 `json:"records"`
	RecordsWritten int64 `json:"records_written"`
}

func listCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "list",

		SuggestFor: []string{"topics"},
		Short:      "List topics with their sizes and rates",
		Long: `Lists topics, including deleted ones that are not purged yet. Sizes and rates are
from the node's last overview scan, for the 1,000 largest topics. RECORDS counts
offsets, so it includes transaction markers and compacted records.

A user without the permission describe on the cluster sees the topics that they
may describe.`,
		Example: "  cpnode topic list\n  cpnode topic list -o json",
	}
	deleted := c.Flags().Bool("deleted", false, "only deleted topics that can be restored")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		all, err := topicadmin.ListVisible(ctx, s.Client)
		if err != nil {
			return err
		}
		view := connection.ViewOf(ctx, s.Client)
		if view.HidesTopics() {
			connection.NotePartial(s.Cmd, "topics")
		}
		if *deleted {
			all.Topics = topicadmin.InTrash(all.Topics)
			return s.Print(all, func(p *output.Printer) { topicinfo.PrintDeleted(p, all.Topics, "no deleted topics can be restored") })
		}
		overview, err := overviewWithRates(ctx, s.Client, view)
		if err != nil && ctx.Err() == nil {
			output.Warn(s.Cmd, "no sizes: "+connection.ExplainNoAnswer(err).Error())
		}
		if overview.TopicCount > survey.MaxRows {
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "note: sizes only for the %d largest topics\n", survey.MaxRows)
		}
		list := withSizes(all, overview)
		if view.HidesTopics() && len(list.Topics) == 0 {
			return s.Print(list, func(p *output.Printer) { p.Line("no topics") })
		}
		return s.Print(list, list.print)
	})
}

// overviewWithRates does not wait in a cluster without records. With an error it is empty.
func overviewWithRates(ctx context.Context, client *api.Client, view *connection.View) (survey.Overview, error) {
	for deadline := time.Now().Add(ratePatience); ; sleep.For(ctx, 100*time.Millisecond) {
		o, err := client.GetOverview(ctx, &api.GetOverviewRequest{Limit: survey.MaxRows}, view.ReadOptions()...)
		if err != nil {
			return survey.Overview{}, err
		}
		if o.WindowMs > 0 || o.SurveyedAt >= 0 && o.Bytes == 0 || time.Now().After(deadline) {
			return o.Overview, nil
		}
	}
}

func withSizes(all *ops.ListTopicsResponse, o survey.Overview) *topicList {
	sizes := map[store.TopicID]survey.TopicSize{}
	for _, t := range o.Topics {
		sizes[t.TopicID] = t
	}
	return &topicList{Next: all.Next, WindowMs: o.WindowMs, Topics: lists.Map(all.Topics, func(t ops.TopicInfo) listedTopic {
		switch s, ok := sizes[t.TopicID]; {
		case !ok || t.DeletedAt >= 0:
			return listedTopic{t, -1, -1, -1}
		case o.WindowMs == 0 && s.Records > 0:
			return listedTopic{t, s.Bytes, s.Records, -1}
		default:
			return listedTopic{t, s.Bytes, s.Records, s.RecordsWritten}
		}
	})}
}

func (l *topicList) print(p *output.Printer) {
	slices.SortStableFunc(l.Topics, func(a, b listedTopic) int { return strings.Compare(a.TopicName, b.TopicName) })
	// Only brokers that embed cpnode have classic topics. Without one, every origin is the same.
	withOrigin := slices.ContainsFunc(l.Topics, func(t listedTopic) bool { return t.Origin == store.OriginClassic.String() })
	for _, t := range l.Topics {
		cells := []any{t.TopicName, t.TopicID.String(), t.Partitions}
		if withOrigin {
			cells = append(cells, t.Origin)
		}
		rate := output.KnownAs(t.RecordsWritten, perSecond(t.RecordsWritten, l.WindowMs))
		p.Row(append(cells, output.Time(t.DeletedAt), output.KnownAs(t.Bytes, output.Size(t.Bytes)), output.Known(t.Records), rate)...)
	}
	header := []string{"NAME", "ID", "PARTITIONS"}
	if withOrigin {
		header = append(header, "ORIGIN")
	}
	p.TableOr(fmt.Sprintf("no topics yet; `%s topic create NAME --partitions 3` creates one", cli.Program),
		append(header, "DELETED", "SIZE", "RECORDS", "RECORDS/S")...)
}

func perSecond(n, ms int64) string {
	rate, decimals := float64(n)*1000/float64(max(ms, 1)), 0
	if n > 0 && rate < 10 {
		decimals = 2
	}
	return strconv.FormatFloat(rate, 'f', decimals, 64)
}
