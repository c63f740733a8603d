package kafka

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/objectstore/s3sim"
)

// estimateTolerance is the fraction by which `cpnode cost` may differ from the counted cost.
const estimateTolerance = 0.15

// estimateCost runs `cpnode cost` against the cluster.
func (p *peer) estimateCost(ctx context.Context) (estimate cost.Estimate, _ error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, p.run.binary, "cost", "--endpoints", strings.Join(p.cluster.URLs(), ","), "-o", "json")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return estimate, fmt.Errorf("cpnode cost: %w: %s", err, stderr.Bytes())
	}
	if err := json.Unmarshal(out, &estimate); err != nil {
		return estimate, fmt.Errorf("decoding the output of cpnode cost: %w", err)
	}
	if !estimate.Ready || estimate.Silent > 0 {
		return estimate, fmt.Errorf("cpnode cost is incomplete: ready is %t, with %d silent processes", estimate.Ready, estimate.Silent)
	}
	return estimate, nil
}

// countSinceStart returns the counts of the cluster's whole life. beforeReset has the requests that the bucket no longer counts.
//
// `cpnode cost` projects the mean rates of the last 15 minutes, which on a new cluster include the idle start and the warm-up. Only counts
// of the same period show whether the estimate is correct.
func (m *matrixRun) countSinceStart(ctx context.Context, beforeReset s3sim.Stats) (billCounts, error) {
	c := billCounts{valueBytes: m.row.valueBytes,
		took:   time.Since(m.startedAt),
		billed: sumRequests(beforeReset, m.bucket.Stats())}
	open := sockets{}
	trafficErr := open.sample(ctx, m.pids)
	c.zoneTraffic = open.since(sockets{})
	var countersErr, writtenErr error
	c.counters, countersErr = m.counters(ctx)
	c.written, writtenErr = storedRecords(ctx, m.admin, m.topic)
	return c, errors.Join(trafficErr, countersErr, writtenErr)
}

// sumRequests adds the totals that a bill prices. The result has no counts by key, which only an extrapolation needs.
func sumRequests(a, b s3sim.Stats) s3sim.Stats {
	return s3sim.Stats{
		Puts: a.Puts + b.Puts, PutBytes: a.PutBytes + b.PutBytes, Lists: a.Lists + b.Lists,
		Gets: a.Gets + b.Gets, Heads: a.Heads + b.Heads,
	}
}

// reportEstimate compares the estimate with the cost of the counts of the same period, at the rate of that period.
func (r *run) reportEstimate(estimate cost.Estimate, sinceStart billCounts) {
	dollars := func(cents int64) float64 { return float64(cents) / 100 }
	counted := sinceStart.billAt(sinceStart.rate(sinceStart.written))
	parts := bill{dollars(estimate.Bill.StorageCents), dollars(estimate.Bill.RequestCents), dollars(estimate.Bill.ZoneCents)}
	total := dollars(estimate.Bill.Cents) // rounded separately from its parts
	r.report(fmt.Sprintf("a month like the %.0f s since the start: counted", sinceStart.took.Seconds()), counted.String(), target{})
	r.report("the same: `cpnode cost`", fmt.Sprintf("$%s: %s", number(total), parts.breakdown()), target{})
	share := ratio(total, counted.total())
	isClose := math.Abs(share-1) <= estimateTolerance
	within := target{text: fmt.Sprintf("within %s %%", number(100*estimateTolerance)), missed: !isClose}
	r.report("`cpnode cost` against the counted cost", number(share)+" times", within)
}
