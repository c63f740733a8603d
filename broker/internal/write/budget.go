package write

import "time"

// budget paces the producers that are held back. Once it is used up each gets the same bytes a second, however large its
// requests are. It needs the writer's mu.
type budget struct {
	own       int64 // bytes a second; 0: there is none
	perSecond int64 // that, or this broker's share of the cluster's if it is less
	began     time.Time
	paid      time.Time // when all that was spent is paid for

	second          int64 // since it began, from 1 on
	senders, before int64 // that have spent in this second, and in the one before

	demand demand
}

func newBudget(perSecond int64) budget {
	return budget{own: perSecond, perSecond: perSecond, began: time.Now(), demand: demand{began: make(chan struct{}, 1)}}
}

// burst is for how long a budget that is not used adds up.
const burst = 250 * time.Millisecond

func (b *budget) cost(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(b.perSecond)
}

// debt is negative while something is saved up.
func (b *budget) debt(now time.Time) time.Duration { return max(b.paid.Sub(now), -burst) }

// delay is how long a sender would wait after a request.
func (b *budget) delay(bytes int, now time.Time) time.Duration {
	if b.debt(now) <= 0 {
		return 0
	}
	return b.cost(bytes) * time.Duration(max(b.senders, b.before, 1))
}

func (b *budget) spend(s *Sender, bytes int, now time.Time) (delay time.Duration) {
	if second := 1 + int64(now.Sub(b.began)/time.Second); second != b.second {
		b.second, b.senders, b.before = second, 0, b.senders
	}
	if s.counted != b.second {
		s.counted, b.senders = b.second, b.senders+1
	}
	b.paid = now.Add(b.debt(now) + b.cost(bytes))
	b.demand.add(bytes, b.debt(now) > 0, now)
	return b.delay(bytes, now)
}

// setRate keeps the bytes that are owed or saved up.
func (b *budget) setRate(perSecond int64, now time.Time) {
	if perSecond != b.perSecond {
		b.paid = now.Add(time.Duration(float64(b.debt(now)) * float64(b.perSecond) / float64(perSecond)))
		b.perSecond = perSecond
	}
}
