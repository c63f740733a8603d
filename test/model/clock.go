package model

// SetClock sets the clock back, which no operation does.
func (m *Model) SetClock(ms int64) { m.lastClockMs = min(m.lastClockMs, ms) }
