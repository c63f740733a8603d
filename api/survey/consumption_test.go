package survey

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAResetIsNoConsumption(t *testing.T) {
	const stop, start, skip = "stop", "start", "skip"
	for name, c := range map[string]struct {
		isRunning bool
		steps     []string
		want      int64
	}{
		"a running group":              {true, []string{skip}, 10},
		"a group that stops":           {true, []string{skip, stop}, 10},
		"a stopped group":              {false, []string{skip}, 0},
		"a reset, and a start":         {false, []string{skip, start}, unknown},
		"a stop, and a reset":          {true, []string{stop, skip}, unknown},
		"a stop, a reset, and a start": {true, []string{stop, skip, start}, unknown},
	} {
		t.Run(name, func(t *testing.T) {
			s := newState(t)
			s.create("a", 1)
			s.produce("a", 1)
			s.consume("g", "a", 0)
			if c.isRunning {
				s.rebalance("g", 1)
			}
			s.after(0)
			for _, step := range c.steps {
				s.clock.Advance(time.Second)
				switch step {
				case stop:
					s.rebalance("g", 0)
				case start:
					s.rebalance("g", 1)
				case skip:
					s.consume("g", "a", 10)
				}
			}
			o := s.after(time.Second)
			require.Equal(t, c.want, o.Groups[0].RecordsRead)
			require.Equal(t, max(0, c.want), o.RecordsRead)
		})
	}
}

func TestConsumersWithoutMembershipCountFromTheirThirdCommit(t *testing.T) {
	s := newState(t)
	s.create("a", 1)
	s.produce("a", 1)
	s.consume("flink", "a", 0)
	s.after(0)
	var read []int64
	for offset := range int64(4) {
		s.consume("flink", "a", offset+1)
		read = append(read, s.after(30*time.Second).RecordsRead)
	}
	s.after(time.Hour)
	s.consume("flink", "a", 10)
	read = append(read, s.after(30*time.Second).RecordsRead)
	require.Equal(t, []int64{0, 0, 1, 1, 0}, read)
}
