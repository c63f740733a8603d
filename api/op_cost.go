package api

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// GetCostRequest estimates the cost of the next 30 days, by cause and by topic. Prices are decimal numbers in any one currency;
// an empty price defaults to the AWS price in dollars.
type GetCostRequest struct {
	StoragePrice string `json:"storage_price" default:"" maxlen:"32" doc:"Price per GB-month of storage."`
	PutPrice     string `json:"put_price" default:"" maxlen:"32" doc:"Price per 1,000 PUT or LIST requests."`
	GetPrice     string `json:"get_price" default:"" maxlen:"32" doc:"Price per 1,000 GET requests."`
	ZonePrice    string `json:"zone_price" default:"" maxlen:"32" doc:"Price per GB of cross-zone traffic, both sides together."`
	Limit        int64  `json:"limit" default:"20" min:"1" doc:"Maximum topics, at most 1,000."`

	RetrievalPrice string `json:"retrieval_price,omitzero" default:"" maxlen:"32" doc:"Price per GB that a scrub reads from a cold storage class."`

	Match  string `json:"match,omitzero" default:"" maxlen:"1024" doc:"Lists only these topics, as in get-overview. The bill covers all topics."`
	Offset int64  `json:"offset,omitzero" default:"0" min:"0" doc:"The topics to skip."`
}

// GetCostResponse is an estimate from the reports of all nodes and brokers, and the node's last survey of its state.
type GetCostResponse struct{ cost.Estimate }

// Validate checks the prices and the limit.
func (r *GetCostRequest) Validate(ops.Limits) error {
	_, err := r.prices()
	return cmp.Or(err, checkLimit(r.Limit))
}

// maxPrice keeps every amount finite.
const maxPrice = 1e6

// prices returns the list prices with those of the request in their place, or nil if the request has none.
func (r *GetCostRequest) prices() (given *cost.Prices, _ error) {
	p := cost.ListPrices()
	for _, field := range []struct {
		name, text string
		to         *float64
	}{
		{"storage_price", r.StoragePrice, &p.Storage}, {"put_price", r.PutPrice, &p.Put},
		{"get_price", r.GetPrice, &p.Get}, {"zone_price", r.ZonePrice, &p.Zones},
		{"retrieval_price", r.RetrievalPrice, &p.Retrieval},
	} {
		if field.text == "" {
			continue
		}
		price, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(field.text), "$"), 64)
		if err != nil || !(price >= 0 && price <= maxPrice) {
			return nil, ops.Errorf(ops.InvalidRequest, "%s: %q is not a number from 0 to 1000000, such as 0.023", field.name, field.text)
		}
		*field.to = price
		given = &p
	}
	return given, nil
}

// getCost estimates the bill from the last survey of the state, and the usage that nodes and brokers report.
func getCost(ctx context.Context, e *Embedded, r *GetCostRequest, read raftnode.ReadOptions) (*GetCostResponse, raftnode.ReadInfo, error) {
	estimate, readInfo, err := e.estimateCost(ctx, r, read)
	return r.selectTopics(estimate), readInfo, err
}

// selectTopics returns the estimate with the requested page of its topics.
func (r *GetCostRequest) selectTopics(e cost.Estimate) *GetCostResponse {
	matches := console.Matcher(r.Match)
	e.Topics, e.MatchingTopics = console.Page(e.Topics, r.Offset, r.Limit, func(t *cost.Topic) bool { return matches(t.TopicName) })
	e.MostBatches = e.MostBatches[:min(len(e.MostBatches), int(r.Limit))]
	return &GetCostResponse{e}
}

// estimateCost returns the estimate with all topics.
func (e *Embedded) estimateCost(
	ctx context.Context, r *GetCostRequest, read raftnode.ReadOptions,
) (cost.Estimate, raftnode.ReadInfo, error) {
	last, readInfo, err := e.latestSurvey(ctx, read)
	if err != nil {
		return cost.Estimate{}, readInfo, err
	}
	overview := last.AllTopics()
	processes, err := e.describeCluster(ctx)
	if err != nil {
		return cost.Estimate{}, readInfo, err
	}
	var objects store.ObjectBytes
	var tableBytes, files int64
	growing := cost.GrowingTables{}
	_, err = e.node.View(ctx, read, func(tx *store.ReadTx) (err error) {
		objects, err = tx.ObjectBytes()
		if err != nil {
			return err
		}
		tableBytes, files, err = sumTables(tx, growing)
		files += tx.Meta().Totals.FilesUploaded
		return err
	})
	if err != nil {
		return cost.Estimate{}, readInfo, err
	}
	prices, err := r.prices()
	c := cost.Cluster{
		Cluster: *processes, LeaderID: e.node.LeaderID(), Overview: overview, DeadBytes: objects.Dead + objects.Deleting,
		TableBytes: tableBytes, GrowingTables: growing, Objects: files, ObjectBytes: objects.Live + objects.Dead,
	}
	e.surveyor.AverageRates(&c.Overview, cmp.Or(c.MeasuredPeriod(), console.LongPeriod))
	estimate := c.Estimate(prices, len(overview.Topics))
	estimate.PriceWarning = r.priceWarning(estimate.Provider)
	return estimate, readInfo, err
}

// foreignStores describes the store of each provider to which the list prices do not apply.
var foreignStores = map[string]string{
	cost.ProviderGoogle: "Google Cloud Storage",
	cost.ProviderAzure:  "Azure Blob Storage",
	cost.ProviderOther:  "not AWS S3",
}

// priceWarning lists the items of the bill for which the request has no price, so that the list price of AWS applies. The result is ""
// if the request has all prices, or if the provider is AWS.
func (r *GetCostRequest) priceWarning(provider string) string {
	var preset []string
	for _, price := range []struct{ item, given string }{
		{"storage", r.StoragePrice}, {"PUT requests", r.PutPrice}, {"GET requests", r.GetPrice}, {"cross-zone traffic", r.ZonePrice},
	} {
		if price.given == "" {
			preset = append(preset, price.item)
		}
	}
	name, isForeign := foreignStores[provider]
	if !isForeign || len(preset) == 0 {
		return ""
	}
	warning := "The object store is " + name + ", but this estimate uses the list prices of AWS for: " + strings.Join(preset, ", ") + "."
	if provider == cost.ProviderAzure && r.ZonePrice == "" {
		warning += " Azure does not charge for cross-zone traffic."
	}
	return warning
}

// sumTables includes dropped tables, because their files are stored until their rows are removed. It also fills growing.
func sumTables(tx *store.ReadTx, growing cost.GrowingTables) (bytes, files int64, _ error) {
	err := tx.Tables(store.TableID{}, func(_ store.TableID, t *store.Table) (bool, error) {
		bytes += t.Totals.Bytes
		files += t.Totals.Files
		if t.EnabledAt != 0 && t.PurgeAt == 0 && topicconfig.TableMode.Of(t.Config) == topicconfig.ModeAppend {
			// A retention beyond a century makes no difference, and could overflow.
			retention := time.Duration(min(topicconfig.TableRetentionMs.Of(t.Config), 1<<42)) * time.Millisecond
			growing[t.TopicID] = cost.GrowingTable{Bytes: t.Totals.Bytes, Rows: t.Totals.Rows, Retention: retention}
		}
		return true, nil
	})
	return bytes, files, err
}
