package write

import "time"

// budget paces the producers that are held back. Once it is used up each gets the same bytes a second, however large its
// requests are. It needs the writer's mu.
type budget struct {
	perSecond int64 // bytes; 0: there is none
	began     time.Time
	paid      time.Time // when all that was spent is paid for

	second          int64 // since it began, from 1 on
	senders, before int64 // that have spent in this second, and in the one before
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
	return b.delay(bytes, now)
}
