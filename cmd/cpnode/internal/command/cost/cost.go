// Package cost is `cpnode cost`, which estimates a cluster's bill.
package cost

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// Command returns `cpnode cost`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "cost", Args: cobra.NoArgs, SuggestFor: []string{"bill", "price"},
		Short: "Estimate the monthly cost by cause and by topic",
		Long: `Estimates the cost of the next 30 days, excluding machines. The estimate assumes that
the rates of the last few minutes continue, and that topics grow until they reach their
retention limits. Amounts are rounded to two digits. A restarted broker has lost its
earlier rates.

Prices default to AWS prices in dollars, with a warning if the store belongs to another
provider. A directory store has no price unless you specify one. Without the permission
describe on the cluster, the estimate covers only the topics that you may describe.

The command also lists topics with 1,000 or more record batches per second, because each
batch causes cross-zone metadata traffic.`,
		Example: "  cpnode cost\n  cpnode cost --storage-price 0.02 --zone-price 0.01 --topics 100 -o json",
	}
	request, list := &api.GetCostRequest{}, cost.ListPrices()
	price := func(to *string, name, of string, fallback float64) {
		c.Flags().StringVar(to, name, "", fmt.Sprintf("`price` of %s (default %g)", of, fallback))
	}
	price(&request.StoragePrice, "storage-price", "a GB for a month", list.Storage)
	price(&request.PutPrice, "put-price", "1,000 PUT or LIST requests", list.Put)
	price(&request.GetPrice, "get-price", "1,000 GET requests", list.Get)
	price(&request.ZonePrice, "zone-price", "a GB of cross-zone traffic, both sides combined", list.Zones)
	price(&request.RetrievalPrice, "retrieval-price", "a GB that a scrub reads from a cold storage class", list.Retrieval)
	c.Flags().Int64Var(&request.Limit, "topics", 20, "how many topics to list, up to 1000")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		if request.Limit < 1 || request.Limit > survey.MaxRows {
			return cli.Usagef("--topics: must be from 1 to %d", survey.MaxRows)
		}
		if wrong, ok := errors.AsType[*ops.Error](request.Validate(ops.Limits{})); ok {
			return cli.Usagef("--%s", strings.Replace(wrong.Message, "_price", "-price", 1))
		}
		answer, err := measuredCost(ctx, s, request)
		if err == nil && int64(len(answer.Topics)) == request.Limit {
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "note: only the most expensive topics; --topics lists up to %d\n", survey.MaxRows)
		}
		return s.Report(answer, err, func(p *output.Printer) { printCost(p, request, &answer.Estimate) })
	})
}

// measuredCost waits for the node to have scanned its topics twice, since their rates come from the difference.
func measuredCost(ctx context.Context, s *connection.Session, request *api.GetCostRequest) (*api.GetCostResponse, error) {
	const poll, window, longest = 500 * time.Millisecond, 2000, time.Minute
	view := connection.ViewOf(ctx, s.Client)
	if view.LacksCluster() {
		connection.NotePartial(s.Cmd, "the costs of topics")
	}
	for began := time.Now(); time.Since(began) < longest; {
		overview, err := s.GetOverview(ctx, &api.GetOverviewRequest{Limit: 1}, view.ReadOptions()...)
		if err != nil {
			return nil, err
		}
		if overview.WindowMs >= window {
			break
		}
		if err := sleep.For(ctx, poll); err != nil {
			return nil, err
		}
	}
	return s.GetCost(ctx, request, view.ReadOptions()...)
}

func printCost(p *output.Printer, request *api.GetCostRequest, e *cost.Estimate) {
	money := func(cents int64) string {
		switch {
		case !e.Priced:
			return "-"
		case cents >= 1000:
			return "$" + humanize.Comma(cents/100)
		}
		return fmt.Sprintf("$%.2f", float64(cents)/100)
	}
	printCostSummary(p, e, money(e.Bill.Cents))
	for _, item := range e.Items {
		amount := humanize.Bytes(uint64(item.Amount))
		if item.Cause == cost.Requests {
			amount = humanize.Comma(item.Amount)
		}
		p.Row(item.Cause, item.Title, amount, money(item.Cents))
	}
	if len(e.Items) > 0 { // a team's bill has none
		p.Table("CAUSE", "ITEM", "AMOUNT", "COST")
	}
	if e.Priced && e.Scrub.Amount > 0 {
		p.Linef("a scrub (scrub.period.ms) takes about %s GET requests and %s for each of its periods",
			humanize.Comma(e.Scrub.Amount), money(e.Scrub.Cents))
	}
	if e.Priced && e.ScrubRetrieval.Amount > 0 {
		printScrubRetrieval(p, request, e.ScrubRetrieval.Amount, money(e.ScrubRetrieval.Cents))
	}
	p.Line("")
	for _, t := range e.Topics {
		p.Row(t.TopicName, output.Size(t.BytesPerSecond)+"/s", money(t.Bill.StorageCents), money(t.Bill.RequestCents),
			money(t.Bill.ZoneCents),
			money(t.Bill.Cents))
	}
	p.TableOr("no topics", "TOPIC", "WRITTEN", "STORAGE", "REQUESTS", "ZONES", "COST")
	printCrossZoneClients(p, e.Clients, money)
	if e.MoreClients {
		p.Line("further clients have cross-zone traffic, which the bill includes")
	}
	printMostBatches(p, e.MostBatches, money)
}

func printScrubRetrieval(p *output.Printer, request *api.GetCostRequest, bytes int64, fees string) {
	source := ""
	if request.RetrievalPrice == "" {
		source = " at the price of AWS S3 Standard-IA; --retrieval-price sets another price"
	}
	p.Linef("in a cold storage class, each period also costs %s in retrieval fees for %s%s", fees, humanize.Bytes(uint64(bytes)), source)
}

func printMostBatches(p *output.Printer, topics []cost.TopicBatches, money func(cents int64) string) {
	if len(topics) == 0 {
		return
	}
	p.Line("")
	p.Line("topics with the most record batches:")
	for _, t := range topics {
		p.Row(t.TopicName, humanize.Comma(t.BatchesPerSecond)+"/s", output.Size(t.BatchBytes), money(t.Cents))
	}
	p.Table("TOPIC", "BATCHES", "MEAN SIZE", "CROSS-ZONE METADATA")
	p.Line(topics[0].Remedy)
}

func printCrossZoneClients(p *output.Printer, clients []cost.Client, money func(cents int64) string) {
	if len(clients) == 0 {
		return
	}
	p.Line("")
	for _, c := range clients {
		p.Row(output.OrDash(c.ClientID), output.OrDash(c.Zone), output.Size(c.ProducePerSecond+c.FetchPerSecond)+"/s", money(c.Cents),
			c.Cure)
	}
	p.Table("CLIENT", "ZONE", "TRAFFIC", "COST", "REMEDY")
}

func printCostSummary(p *output.Printer, e *cost.Estimate, total string) {
	measured := output.Duration(e.MeasuredMs / 1000)
	if e.Priced {
		p.Linef("about %s for the next 30 days excluding machines, from the rates of the last %s", total, measured)
	} else {
		p.Line("a directory has no price; specify a price, such as --storage-price 0.023, to see what a bucket would cost")
	}
	if e.PriceWarning != "" {
		p.Linef("warning: %s", e.PriceWarning)
		p.Line("set your provider's prices with --storage-price, --put-price, --get-price and --zone-price")
	}
	if !e.Ready {
		p.Line("the topics are still being counted; try again")
	}
	if e.Silent > 0 {
		p.Linef("nodes and brokers that have not reported, and are not included: %d", e.Silent)
	}
	p.Line("")
}
