package share

import (
	"math/rand/v2"
	"time"
)

// A record that makes its consumers fail must not take others to the delivery limit. As in Kafka, from half of that limit on,
// records go out apart from others, in portions that halve with each failure, and their last attempt is alone in its response.
//
// That is not enough with several brokers, because one poll of an application merges their responses, and then fails as a
// whole. There a record gets two attempts alone, and a random pause between them. So only few good records reach the last
// attempt, and they rarely share its poll with the failing records that they met before.

const (
	// minRest and maxRest bound that pause.
	minRest, maxRest = 500 * time.Millisecond, 2 * time.Second
	// minLimitForTwo is the lowest delivery limit that leaves two ordinary attempts before the two that are alone.
	minLimitForTwo = 4
)

// isolatesTwice reports whether a record's last two attempts are alone.
func (p *partition) isolatesTwice() bool {
	return p.group.holder.hasPeers && p.group.settings.DeliveryLimit >= minLimitForTwo
}

// suspicion returns how often the portion of an available run is halved, and whether its next attempt must be alone.
func (p *partition) suspicion(r *run) (halvings int, isAlone bool) {
	limit := p.group.settings.DeliveryLimit
	aloneFrom := limit - 1
	if p.isolatesTwice() {
		aloneFrom--
	}
	return int(r.count) - max(2, (limit+1)/2) + 1, r.count > 0 && int(r.count) >= aloneFrom
}

// isolatesNext reports whether the next records need a response of their own.
func (p *partition) isolatesNext() bool {
	next := p.window.nextAvailable(p.window.start)
	halvings, isAlone := p.suspicion(&next)
	return halvings > 0 || isAlone
}

// retryLimit is how many records of a run may join the response. A crash releases the whole response, so the records of other
// partitions count as others too.
func (q *acquirer) retryLimit(r *run) int64 {
	halvings, isAlone := q.suspicion(r)
	isSuspect := halvings > 0 || isAlone
	isolated := q.retries != noLimit
	switch {
	case q.allowance.used && (isAlone || isolated != isSuspect):
		return 0
	case isAlone:
		q.retries = 1
		if int(r.count) < q.group.settings.DeliveryLimit-1 {
			q.group.isolatedAt = time.Now()
		}
	case isSuspect && !isolated:
		q.retries = max(1, int64(r.portion)>>halvings)
	}
	return q.retries
}

// startRests begins the pause of the records whose release was just stored, and that have one attempt left.
func (p *partition) startRests() {
	if !p.isolatesTwice() {
		return
	}
	for i := range p.window.runs {
		r := &p.window.runs[i]
		if r.state == storing && int(r.count) >= p.group.settings.DeliveryLimit-1 {
			r.state = resting
			r.since = time.Now()
			r.expires = r.since.Add(randomRest())
			p.expireAt(r.expires)
		}
	}
}

func randomRest() time.Duration { return minRest + rand.N(maxRest-minRest) }

// endRests makes the records available whose pause is over. While other records have their first attempt alone, most polls merge
// several responses, so the pause then goes on, for up to a lock's duration.
func (p *partition) endRests(now time.Time) {
	isIsolating := now.Sub(p.group.isolatedAt) < maxRest
	ended := false
	for i := range p.window.runs {
		switch r := &p.window.runs[i]; {
		case r.state != resting || r.expires.After(now):
		case now.Sub(r.since) < p.group.settings.LockDuration && isIsolating:
			r.expires = now.Add(randomRest())
		default:
			r.delivery = delivery{count: r.count, portion: r.portion}
			ended = true
		}
	}
	if ended {
		p.window.normalize()
		p.offer()
	}
}
