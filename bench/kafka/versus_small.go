package kafka

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"
)

// zoneRoundTrip is usual between the zones of a region.
const zoneRoundTrip = time.Millisecond

// versusSmall measures small writes at a rate that leaves a core free, and Apache Kafka in the same way if there is a script for it.
func versusSmall(ctx context.Context, r *run) error {
	r.describe("%d records a second in three zones, with a round trip of %s between them", smallRate, zoneRoundTrip)
	var d distance
	d.setRoundTrip(zoneRoundTrip)
	var p50, kafka turns
	turnInto := func(p50 *turns) measure {
		return func(ctx context.Context, p *peer) error {
			f, err := p.smallFlow(ctx)
			p50.add(p, f.produce.quantile(0.5))
			return err
		}
	}
	err := r.inTurns(func(choose func(*peer)) error {
		var proxyErr error
		prepare := func(p *peer) {
			choose(p)
			proxyErr = d.interpose(ctx, p)
		}
		err := r.onNodes(ctx, prepare, turnInto(&p50))
		return errors.Join(proxyErr, err)
	})
	if err != nil {
		return err
	}
	own := p50.means(" ms")
	r.compare(own.held("small writes, 1 ms between zones: p50", atMost, timeNoise))
	if r.kafka == "" {
		return nil
	}
	if err := r.onDistantKafka(ctx, &d, turnInto(&kafka)); err != nil {
		return err
	}
	r.compare(pair{own: own.own, other: kafka.own[0], unit: own.unit, otherName: "Apache Kafka"}.shown("the same"))
	return nil
}

func (p *peer) smallFlow(ctx context.Context) (f countedFlow, _ error) {
	r := p.run
	l, err := p.live(ctx, everyZone())
	if err != nil {
		return f, err
	}
	if p.cluster == nil { // for the compiler of its JVMs
		if _, err := l.flow(ctx, "warm-up", 10*smallRate, size(r, 40*time.Second, time.Second)); err != nil {
			return f, err
		}
		if _, err := l.flow(ctx, "settling", smallRate, size(r, 40*time.Second, time.Second)); err != nil { // it has methods queued
			return f, err
		}
	}
	flushDisks()
	f, err = l.warmFlow(ctx, "small", smallRate, size(r, 3*time.Second, time.Second), r.length(10*time.Second, time.Second))
	r.noteLatency(p.name+", produce", f.produce)
	r.note(p.name+", brokers' CPU", f.cpuPercent(), " % of a core")
	return f, err
}

// The brokers of Apache Kafka listen at nearHost, and advertise proxies at distantHost.
const nearHost, distantHost = "127.0.0.1", "127.0.0.2"

const distantScript = `#!/bin/sh
for last; do :; done
case "$*" in *kafka.Kafka*)
	set -- "$@" --override advertised.listeners="$(sed -n 's/^listeners=\([^,]*\),.*/\1/p' "$last" | sed s/` + nearHost + `/` + distantHost + `/)"
esac
exec '%s' "$@"
`

// onDistantKafka puts each broker of Apache Kafka into a zone. Only the clients of that zone reach it without the distance.
func (r *run) onDistantKafka(ctx context.Context, d *distance, m measure) error {
	env, err := r.wrapJava(distantScript)
	if err != nil {
		return err
	}
	return r.onKafka(ctx, func(ctx context.Context, p *peer) error {
		for _, addr := range p.addrs {
			if _, err := d.listen(ctx, p, strings.Replace(addr, nearHost, distantHost, 1), addr); err != nil {
				return err
			}
		}
		p.dial = func(ctx context.Context, zone, addr string) (net.Conn, error) {
			near := strings.Replace(addr, distantHost, nearHost, 1)
			if slices.Index(p.addrs, near) == slices.Index(zones, zone) {
				addr = near
			}
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
		return m(ctx, p)
	}, env)
}
