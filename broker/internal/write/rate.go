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

// peak is the bytes a second of the busiest two seconds.
func (r *rate) peak(now time.Time) float64 {
	r.add(0, now)
	var most int64
	for second := max(r.second-rateSeconds+2, 1); second <= r.second; second++ {
		most = max(most, r.bytes[(second-1)%rateSeconds]+r.bytes[second%rateSeconds])
	}
	return float64(most) / 2
}

// remove takes out, and empties, a rate that has counted some of the same bytes since the same beginning.
func (r *rate) remove(part *rate, now time.Time) {
	part.began = r.began
	part.add(0, now)
	r.add(0, now)
	for i, bytes := range part.bytes {
		r.bytes[i], r.sum = r.bytes[i]-bytes, r.sum-bytes
	}
	*part = rate{}
	r.add(0, now)
}
