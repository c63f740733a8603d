package api

import (
	"maps"
	"sync"
	"time"
)

// That a broker cannot reach its own advertised address proves nothing, because of NAT and load balancers. Neither does a lack
// of clients. So clients count as missed only if they keep being sent to a broker that has never had one, while another broker
// has clients at the same listener and does reach itself there.

const (
	// missedAfter is how long clients must have been sent to a broker, without one arriving, before its address is suspected.
	missedAfter = 10 * time.Second
	// evidenceTTL is how long a report counts. It is longer than the pause between the Metadata requests of a client that cannot reach
	// a leader, and much shorter than that of a client that has no problem.
	evidenceTTL = 15 * time.Second
	// maxAddressEvidence bounds each map of an addressBoard.
	maxAddressEvidence = 4 * maxHealthReports
)

// addressBoard combines the AddressReports of all brokers, on the leader, to find advertised addresses that clients cannot reach.
type addressBoard struct {
	// mu guards all fields. No other lock is taken while it is held.
	mu sync.Mutex
	// referrals has how long clients have been sent to each broker's listener.
	referrals map[brokerListener]period
	// These are by listener. suspected has when a broker seemed to miss its clients, and dialable when a broker with clients reached
	// itself.
	suspected, dialable map[string]period
	sweptAt             time.Time
}

type brokerListener struct {
	brokerID int32
	listener string
}

// period is how long something has been reported without a gap of evidenceTTL.
type period struct{ first, last time.Time }

func (p period) isCurrent() bool { return time.Since(p.last) < evidenceTTL }

// extendPeriod records that key was reported now. A new key is dropped if the map is full.
func extendPeriod[K comparable](periods map[K]period, key K) {
	p, known := periods[key]
	if !known && len(periods) >= maxAddressEvidence {
		return
	}
	now := time.Now()
	if !p.isCurrent() {
		p.first = now
	}
	periods[key] = period{p.first, now}
}

func dropEndedPeriods[K comparable](periods map[K]period) {
	maps.DeleteFunc(periods, func(_ K, p period) bool { return !p.isCurrent() })
}

// add records a broker's report. It returns the listeners at which the broker should test its own address, and those at which clients
// seem unable to reach it.
func (b *addressBoard) add(r *ReportHealthRequest) (dial, missed []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sweep()
	for _, a := range r.Addresses {
		for _, id := range a.ReferredTo {
			extendPeriod(b.referrals, brokerListener{id, a.Listener})
		}
		if a.HasClients && a.LeadsHere {
			extendPeriod(b.dialable, a.Listener)
		}
		referred := b.referrals[brokerListener{r.BrokerID, a.Listener}]
		referredForLong := referred.isCurrent() && referred.last.Sub(referred.first) >= missedAfter
		if referredForLong && !a.HasClients && !a.LeadsHere {
			extendPeriod(b.suspected, a.Listener)
			if b.dialable[a.Listener].isCurrent() {
				missed = append(missed, a.Listener)
			}
		}
		if b.suspected[a.Listener].isCurrent() {
			dial = append(dial, a.Listener)
		}
	}
	return dial, missed
}

// sweep creates the maps at the first use, and drops expired evidence from time to time.
func (b *addressBoard) sweep() {
	if b.referrals == nil {
		b.referrals = map[brokerListener]period{}
		b.suspected = map[string]period{}
		b.dialable = map[string]period{}
	}
	if time.Since(b.sweptAt) > evidenceTTL {
		b.sweptAt = time.Now()
		dropEndedPeriods(b.referrals)
		dropEndedPeriods(b.suspected)
		dropEndedPeriods(b.dialable)
	}
}
