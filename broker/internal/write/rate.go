package write

import "time"

const rateSeconds = 10

// rate is a sliding window of bytes.
type rate struct {
	limit  int64 // bytes a second
	began  time.Time
	second int64 // of the latest add, counted from began
	bytes  [rateSeconds]int64
	sum    int64
}

func (r *rate) add(bytes int, now time.Time) {
	second := int64(now.Sub(r.began) / time.Second)
	for r.second = max(r.second, second-rateSeconds); r.second < second; {
		r.second++
		r.sum -= r.bytes[r.second%rateSeconds]
		r.bytes[r.second%rateSeconds] = 0
	}
	r.bytes[r.second%rateSeconds] += int64(bytes)
	r.sum += int64(bytes)
}

// isHigh reports whether the rate was above its limit at the latest add.
func (r *rate) isHigh() bool { return r.isHighWith(0) }

// isHighWith reports whether the rate will be above its limit once so many bytes are added.
func (r *rate) isHighWith(bytes int) bool { return (r.sum+int64(bytes))/rateSeconds > r.limit }

// remove subtracts part from r, and resets part. part must have counted a subset of r's bytes, from the same start.
func (r *rate) remove(part *rate, now time.Time) {
	part.began = r.began
	part.add(0, now)
	r.add(0, now)
	for i, bytes := range part.bytes {
		r.sum -= bytes
		r.bytes[i] = r.bytes[i] - bytes
	}
	*part = rate{began: r.began}
}
