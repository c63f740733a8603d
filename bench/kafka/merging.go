package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// levelShare is how fast the rows may still grow, in percent of their growth before merging
// starts. It is not 0, because merged rows accumulate too.
const levelShare = 10

func merging(ctx context.Context, r *run) error {
	partitions, rate := size(r, 1000, 30), size(r, 50.0, 3)
	length, minAge := r.length(2*time.Minute, 25*time.Second), size(r, 10*time.Second, 3*time.Second)
	r.describe("merging, %s partitions, %s MB/s for %s s", number(partitions), number(rate), number(length.Seconds()))
	r.setting(fmt.Sprintf("`merge.min.age.ms=%d`", minAge.Milliseconds()))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		s, err := p.stream(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: zones[:1], settings: []clientSetting{linger(100 * time.Millisecond)}})
		if err != nil {
			return err
		}
		var rows series
		var sent int64
		measured, err := p.measure(ctx, "live", func() error {
			var sampler errgroup.Group
			sampler.Go(func() (err error) { rows, err = p.sample(ctx, "cpnode_batches", length); return err })
			sent = s.write(ctx, recordsIn(rate), length)
			return sampler.Wait()
		})
		if _, flushErr := s.flush(ctx); err != nil || flushErr != nil {
			return errors.Join(err, flushErr)
		}
		r.withRequests(measured).reportRate(megabytes(sent)/length.Seconds(), rate)
		r.reportMerging(measured, rows, minAge)
		return s.verify(ctx, "b", 10)
	}, "--merge.min.age.ms", fmt.Sprint(minAge.Milliseconds()))
}

func (r *run) reportMerging(measured phase, rows series, minAge time.Duration) {
	length := rows[len(rows)-1].at
	growth := 100 * rows.between(length/2, length).slope() / rows.between(0, minAge).slope()
	r.report("rows in the state, at even intervals", rows.summary(), target{})
	r.report("their growth in the second half, against that before merging starts", number(growth)+" %",
		target{fmt.Sprintf("they level off: ≤ %d %%", levelShare), !(growth <= levelShare)})
	sources := measured.Matching(isProduced)
	r.atMost("GETs of all passes, for each source object", ratio(measured.Gets, max(sources.ObjectsRead(), 1)), 2, "")
	r.note("bytes merged for a byte produced", ratio(measured.Matching(isMerged).PutBytes, sources.PutBytes), "")
	r.note("brokers' CPU", measured.cpuPercent(), " % of a core")
}

// series is a gauge over time.
type series []point

type point struct {
	at    time.Duration
	value float64
}

// sample reads a gauge every second for so long.
func (p *peer) sample(ctx context.Context, gauge string, length time.Duration) (s series, _ error) {
	for began := time.Now(); len(s) == 0 || s[len(s)-1].at < length; {
		if err := sleep.For(ctx, time.Second-time.Since(began)%time.Second); err != nil {
			return s, err
		}
		value, err := p.gauge(ctx, gauge)
		if err != nil {
			return s, err
		}
		s = append(s, point{time.Since(began), value})
	}
	return s, nil
}

func (s series) between(from, to time.Duration) (part series) {
	for _, p := range s {
		if p.at >= from && p.at <= to {
			part = append(part, p)
		}
	}
	return part
}

// slope is the growth a second by least squares, which evens out the merger's cycles.
func (s series) slope() float64 {
	var n, x, y, xx, xy float64
	for _, p := range s {
		at := p.at.Seconds()
		n, x, y, xx, xy = n+1, x+at, y+p.value, xx+at*at, xy+at*p.value
	}
	return ratio(n*xy-x*y, n*xx-x*x)
}

func (s series) summary() string {
	shown := min(6, len(s))
	var values []string
	for i := range shown {
		values = append(values, number(s[(i+1)*len(s)/shown-1].value))
	}
	return strings.Join(values, "; ")
}
