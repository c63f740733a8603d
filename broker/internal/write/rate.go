package write

import "time"

const rateSeconds = 10

// rate measures bytes over a sliding window of rateSeconds. The flag has hysteresis: high is set above the limit, and cleared below half
// the limit. Otherwise a load near the limit would change paths every second, and the short rounds would look blocked.
type rate struct {
	limit  int64 // bytes per second
	began  time.Time
	second int64 // the second of the latest add, counted from began
	bytes  [rateSeconds]int64
	sum    int64
	high   bool
}

// add advances the window to now, counts the bytes, and updates high. Adding 0 bytes only advances the window. high is set above the limit,
// and stays set until the rate falls below half the limit.
func (r *rate) add(bytes int, now time.Time) {
	second := int64(now.Sub(r.began) / time.Second)
	// r.bytes is a ring with one slot per second. Clear the slots of the seconds that have passed.
	for r.second = max(r.second, second-rateSeconds); r.second < second; {
		r.second++
		r.sum -= r.bytes[r.second%rateSeconds]
		r.bytes[r.second%rateSeconds] = 0
	}
	r.bytes[r.second%rateSeconds] += int64(bytes)
	r.sum += int64(bytes)
	perSecond := r.sum / rateSeconds
	staysHigh := r.high && perSecond >= r.limit/2
	r.high = perSecond > r.limit || staysHigh
}

// isHighWith reports whether high is set, or would be set after adding the given bytes.
func (r *rate) isHighWith(bytes int) bool {
	return r.high || (r.sum+int64(bytes))/rateSeconds > r.limit
}

// remove subtracts part from r, and resets part. confirmTrial uses remove to take one sender's bytes out of the broker's rate of small
// batches. part must have counted a subset of r's bytes, from the same start.
func (r *rate) remove(part *rate, now time.Time) {
	// Adding 0 bytes advances both windows to now, so that their per-second slots line up. The final add recomputes r.high.
	part.began = r.began
	part.add(0, now)
	r.add(0, now)
	for i, bytes := range part.bytes {
		r.sum -= bytes
		r.bytes[i] = r.bytes[i] - bytes
	}
	*part = rate{began: r.began}
	r.add(0, now)
}
