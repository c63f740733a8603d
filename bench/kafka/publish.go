package kafka

import (
	"fmt"
	"math"

	"github.com/cpnode/cpnode/bench/internal/page"
)

// The names of the two systems, which are also headings in BENCHMARKS.md.
const (
	cpnodeName = "cpnode"
	kafkaName  = "Apache Kafka"
)

// publish records a figure for a table of BENCHMARKS.md. Only bench/publish writes the figures to the page.
func (r *run) publish(table page.Table, row, column, text string) {
	r.table.cells = append(r.table.cells, page.Cell{Table: table, Row: row, Column: column, Text: text})
}

// shortfall is a suffix for a figure whose load did not reach its rate, because a lower rate flatters the figure. It is empty otherwise.
func shortfall(written, offered float64) string {
	if written >= sustainedShare*offered {
		return ""
	}
	return fmt.Sprintf(" (at only %s of %s MB/s)", number(written), number(offered))
}

func (l latencies) formatQuantile(q float64) string { return number(l.quantile(q)) + " ms" }

func formatCores(cores float64) string { return fmt.Sprintf("%.2f cores", cores) }

func formatMemory(bytes int64) string { return number(bytes/mebi) + " MiB" }

func formatDollars(dollars float64) string { return "$" + number(math.Round(dollars)) }

// publishBill fills the columns of a row that show the bill by cause.
func (r *run) publishBill(row string, b bill) {
	r.publish(page.BillByClient, row, "storage", formatDollars(b.storage))
	r.publish(page.BillByClient, row, "requests", formatDollars(b.requests))
	r.publish(page.BillByClient, row, "cross-zone", formatDollars(b.zones))
	r.publish(page.BillByClient, row, "a month", "**"+formatDollars(b.total())+"**")
}

// publishThroughput records the rate of a system under a load, and the MB for each second of its brokers' CPU time.
func (r *run) publishThroughput(load, system string, rate, efficiency float64) {
	r.publish(page.Throughput, load, system, number(rate)+" MB/s")
	r.publish(page.Throughput, load+", per core of the brokers", system, number(efficiency)+" MB/s")
}
