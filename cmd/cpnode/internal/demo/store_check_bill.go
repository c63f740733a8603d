package demo

import (
	"context"
	"math"
	"time"

	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/broker"
)

// BillRetentionDays is the retention of the advertised bill.
const BillRetentionDays = 3

// commitInterval is how often a busy broker uploads an object.
var commitInterval = broker.DefaultConfig().CommitInterval

// Bill is a month of the measured load at the list prices of AWS, without machines. Its clients stay in their zones.
type Bill struct {
	PutsPerSecond float64 `json:"puts_per_second"`
	GetsPerSecond float64 `json:"gets_per_second"`
	RequestCents  int64   `json:"request_cents"`
	StorageCents  int64   `json:"storage_cents"`
	Cents         int64   `json:"cents"`
}

// requestCounts are those of all nodes.
type requestCounts struct {
	puts, gets                       float64 // for producers and consumers
	mergePuts, mergeGets, mergeBytes float64
}

// countRequests reads the nodes' counters. They are zero until the load begins.
func (r *checkRun) countRequests(ctx context.Context) (total requestCounts, _ error) {
	for _, n := range r.cluster.nodes {
		m, err := n.Metrics(ctx)
		if err != nil {
			return total, err
		}
		total.puts += m["cpnode_kafka_object_size_bytes_count"] + m["cpnode_kafka_object_puts_hedged_total"]
		total.gets += m["cpnode_kafka_object_gets_total"]
		total.mergePuts += m["cpnode_merger_objects_total"]
		total.mergeGets += m["cpnode_merger_gets_total"]
		total.mergeBytes += m["cpnode_merger_bytes_total"]
	}
	return total, nil
}

func billOf(bytesPerSecond int64, counts requestCounts, took time.Duration) *Bill {
	// Merging trails the producers, so it has not reached the last records yet. In a month it copies all.
	mergeScale := 1.0
	if counts.mergeBytes > 0 {
		mergeScale = max(1, float64(bytesPerSecond)*took.Seconds()/counts.mergeBytes)
	}
	// Three nodes on one busy machine upload less often than they would on their own, which must not lower the bill.
	uploadScale := 1.0
	if counts.puts > 0 {
		uploadScale = max(1, float64(len(checkZones))*took.Seconds()/commitInterval.Seconds()/counts.puts)
	}
	archivePuts := 1 / archive.DefaultConfig().Interval.Seconds()
	b := &Bill{
		PutsPerSecond: (counts.puts*uploadScale+counts.mergePuts*mergeScale)/took.Seconds() + archivePuts,
		GetsPerSecond: (counts.gets*uploadScale + counts.mergeGets*mergeScale) / took.Seconds(),
	}
	prices := cost.ListPrices()
	cents := func(dollars float64) int64 { return int64(math.Round(dollars * 100)) }
	b.RequestCents = cents(prices.OfRequests(b.PutsPerSecond, b.GetsPerSecond))
	b.StorageCents = cents(prices.OfStorage(float64(bytesPerSecond) * (BillRetentionDays * 24 * time.Hour).Seconds()))
	b.Cents = b.RequestCents + b.StorageCents
	return b
}
