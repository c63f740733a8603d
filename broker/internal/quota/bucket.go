package quota

import "time"

// bucket is a token bucket that counts bytes as the time they take at its rate. The zero value is full.
type bucket struct {
	paidUntil time.Time
	// What was charged in the half of the window that began at halfBegan, and in the half before it.
	halfBegan         time.Time
	current, previous time.Duration
}

// charge returns the debt that the bucket has with cost added.
func (b *bucket) charge(cost time.Duration, now time.Time) time.Duration {
	switch age := now.Sub(b.halfBegan); {
	case age >= window:
		b.halfBegan = now
		b.previous = 0
		b.current = 0
	case age >= window/2:
		b.halfBegan = b.halfBegan.Add(window / 2)
		b.previous = b.current
		b.current = 0
	}
	debt := max(b.paidUntil.Sub(now), -burst)
	if recent := b.previous + b.current; debt > recent { // the rest is from bytes that have left the window
		debt = recent - burst
	}
	debt = min(debt+cost, maxDebt)
	b.paidUntil = now.Add(debt)
	b.current = min(b.current+cost, maxDebt)
	return max(debt, 0)
}

// isFull reports whether the bucket has refilled, and so can be forgotten.
func (b *bucket) isFull(now time.Time) bool {
	return now.Sub(b.paidUntil) >= burst || now.Sub(b.halfBegan) >= window
}
