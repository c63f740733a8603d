package model

// SetClock moves the clock back, which no client operation does.
func (m *Model) SetClock(ms int64) { m.lastClockMs = min(m.lastClockMs, ms) }
