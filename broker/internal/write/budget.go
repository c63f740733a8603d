package write

import "time"

// budget is a token bucket that limits the inline bytes of held-back producers. Once the budget is exhausted, each producer gets the same
// bytes per second, regardless of its request size. Writer.mu guards the budget.
type budget struct {
	configured int64 // bytes per second; 0 disables the budget
	perSecond  int64 // the lesser of configured and this broker's share of the cluster's budget
	began      time.Time
	paidUntil  time.Time // when the bytes spent so far are paid off

	second                   int64 // seconds since began, counted from 1
	senders, previousSenders int64 // senders that spent in this second, and in the previous one

	demand demand
}

func newBudget(perSecond int64) budget {
	return budget{configured: perSecond, perSecond: perSecond, began: time.Now(), demand: demand{started: make(chan struct{}, 1)}}
}

// burst is how much unused budget can accumulate.
const burst = 250 * time.Millisecond

// cost returns the time in which the budget refills by the given number of bytes.
func (b *budget) cost(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(b.perSecond)
}

// debt returns the time until the bytes spent so far are paid off. The result is negative while unused budget has accumulated.
func (b *budget) debt(now time.Time) time.Duration { return max(b.paidUntil.Sub(now), -burst) }

// share returns the bytes per second that one sender can expect: the whole budget, or an equal share once the budget is exhausted.
func (b *budget) share(now time.Time) float64 {
	if b.debt(now) <= 0 {
		return float64(b.perSecond)
	}
	return float64(b.perSecond / b.activeSenders())
}

func (b *budget) activeSenders() int64 { return max(b.senders, b.previousSenders, 1) }

// delay returns how long a sender would be throttled after a request of the given size. The result is 0 until the budget is exhausted, and
// then the time in which the sender's equal share pays for the request. For example, with 1 MB/s and four active senders, a request of 10
// KB is followed by a delay of 40 ms.
func (b *budget) delay(bytes int, now time.Time) time.Duration {
	if b.debt(now) <= 0 {
		return 0
	}
	return b.cost(bytes) * time.Duration(b.activeSenders())
}

// spend charges a request to the budget, counts the sender as active in this second, and returns how long to throttle the sender.
func (b *budget) spend(s *Sender, bytes int, now time.Time) (delay time.Duration) {
	if second := 1 + int64(now.Sub(b.began)/time.Second); second != b.second {
		b.previousSenders = b.senders
		b.senders = 0
		b.second = second
	}
	// trial.counted is the last second in which the sender was counted.
	if s.trial.counted != b.second {
		s.trial.counted = b.second
		b.senders++
	}
	b.paidUntil = now.Add(b.debt(now) + b.cost(bytes))
	b.demand.add(bytes, b.debt(now) > 0, now)
	return b.delay(bytes, now)
}

// setRate changes the rate, and preserves the debt or credit in bytes.
func (b *budget) setRate(perSecond int64, now time.Time) {
	if perSecond != b.perSecond {
		b.paidUntil = now.Add(time.Duration(float64(b.debt(now)) * float64(b.perSecond) / float64(perSecond)))
		b.perSecond = perSecond
	}
}
