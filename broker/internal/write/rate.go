package write

import "time"

const rateSeconds = 10

// rate says whether traffic is high: from when it passes a limit until it is below half of that.
type rate struct {
	limit  int64 // bytes a second
	began  time.Time
	second int64 // since then, of the latest bytes
	bytes  [rateSeconds]int64
	sum    int64
	high   bool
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
	perSecond := r.sum / rateSeconds
	r.high = perSecond > r.limit || r.high && perSecond >= r.limit/2
}
