package switchover

import (
	"slices"
	"sync"
	"time"
)

// followerProgress is what a leader knows about its followers in the current leader epoch. The leader derives the high
// watermark and the ISR from it.
type followerProgress struct {
	// mu guards the fields below. The high watermark and the proposed ISR are both decided under it, so that no replica
	// joins the ISR below a high watermark that was just raised. It is taken with partition.mu held, and LocalLog and
	// Brokers are called under it.
	mu               sync.Mutex
	epochStartTime   time.Time // when this broker applied the leader epoch
	epochStartOffset int64     // the log end offset at that time
	followers        map[int32]follower
	proposed         []int32 // the members of all requested ISRs that the control plane may have applied
}

// follower records the last fetch of one replica.
type follower struct {
	brokerEpoch int64
	offset      int64 // the fetch offset; the replica has all records below it
	leaderEnd   int64 // the leader's log end offset at that fetch
	fetchedAt   time.Time
	caughtUpAt  time.Time // the last time that the replica had all of the leader's records
}

// reset discards all progress at the start of a new leader epoch, because earlier fetch offsets may refer to a different
// log. end is the current log end offset.
func (p *followerProgress) reset(end int64, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.epochStartTime = now
	p.epochStartOffset = end
	p.followers = map[int32]follower{}
	p.proposed = nil
}

// clearProposed forgets the proposed ISR members. Call it only when no earlier request can still change the ISR.
func (p *followerProgress) clearProposed() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.proposed = nil
}

// recordFetch records that a replica fetched at offset while the leader's log ended at end.
func (p *followerProgress) recordFetch(replica int32, brokerEpoch, offset, end int64, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f, known := p.followers[replica]
	if !known || f.brokerEpoch != brokerEpoch {
		// A broker that has registered again may have lost records, so its earlier progress does not count.
		f = follower{brokerEpoch: brokerEpoch}
	}
	switch {
	case offset >= end:
		f.caughtUpAt = now
	case known && offset >= f.leaderEnd:
		// The replica has reached the log end as of its previous fetch, so it was caught up as of then. Without this case, a
		// follower of a busy partition might never count as caught up.
		f.caughtUpAt = f.fetchedAt
	}
	f.offset = offset
	f.leaderEnd = end
	f.fetchedAt = now
	p.followers[replica] = f
}

// advanceHighWatermark raises the high watermark to the lowest offset that all current and proposed ISR members have
// reached. It does nothing until each of them has fetched in this leader epoch.
func (p *followerProgress) advanceHighWatermark(log LocalLog, reg *Registration, leaderID int32) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	committed := log.EndOffset()
	// Every replica that can be elected must have every committed record. A proposed member counts too, because the control
	// plane may have added it to the ISR before this broker sees the new registration.
	for _, members := range [][]int32{reg.ISR, p.proposed} {
		for _, id := range members {
			f, known := p.followers[id]
			switch {
			case id == leaderID:
			case !known:
				return nil
			default:
				committed = min(committed, f.offset)
			}
		}
	}
	if committed <= log.HighWatermark() {
		return nil
	}
	return log.SetHighWatermark(committed)
}

// proposeISR returns the ISR that the leader should request, in replica order, and records its members as proposed. It
// returns nil if the current ISR needs no change.
func (p *followerProgress) proposeISR(log LocalLog, reg *Registration, leaderID int32, brokers Brokers,
	now time.Time, lagMax time.Duration) []int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	var isr []int32
	for _, id := range reg.Replicas {
		f, known := p.followers[id]
		switch {
		case id == leaderID,
			reg.inISR(id) && p.staysInISR(reg, f, known, now, lagMax),
			!reg.inISR(id) && known && p.canJoinISR(log, reg, id, f, brokers, now, lagMax):
			isr = append(isr, id)
		}
	}
	if len(isr) == len(reg.ISR) && !slices.ContainsFunc(isr, func(id int32) bool { return !reg.inISR(id) }) {
		return nil
	}
	for _, id := range isr {
		if !slices.Contains(p.proposed, id) {
			p.proposed = append(p.proposed, id)
		}
	}
	return isr
}

// staysInISR reports whether a current member remains in the ISR. known says whether it has fetched in this leader epoch.
// Lag is counted from the start of the epoch at the earliest.
func (p *followerProgress) staysInISR(reg *Registration, f follower, known bool, now time.Time, lagMax time.Duration) bool {
	// After the seal, no classic record is appended that a member could miss, and its copy of the prefix may be the last
	// one. A member that has reached the seal therefore stays however long it is silent, until the control plane fences it.
	// A member that has not fetched in this epoch is at the seal too, because the seal was committed only when the whole ISR
	// had reached it.
	if reg.Sealed() && (!known || f.offset >= reg.Seal()) {
		return true
	}
	since := f.caughtUpAt
	if since.Before(p.epochStartTime) {
		since = p.epochStartTime
	}
	return now.Sub(since) <= lagMax
}

// canJoinISR reports whether a replica may be added to the ISR. Its last fetch must be recent, and must come from the
// broker's current, unfenced registration. The replica must also have every record that may be committed: up to the high
// watermark, up to the start of this leader epoch, and after the seal the whole prefix.
func (p *followerProgress) canJoinISR(log LocalLog, reg *Registration, id int32, f follower, brokers Brokers,
	now time.Time, lagMax time.Duration) bool {
	epoch, alive := brokers.Epoch(id)
	return alive && epoch == f.brokerEpoch && now.Sub(f.fetchedAt) <= lagMax &&
		f.offset >= log.HighWatermark() && f.offset >= p.epochStartOffset && f.offset >= reg.Seal()
}
