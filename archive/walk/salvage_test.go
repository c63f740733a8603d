package walk

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReadSalvageableRecoversEveryReadableByte(t *testing.T) {
	for name, c := range map[string]struct {
		gaps []span
		err  error
	}{
		"one block":        {[]span{{2 * mib, 3 * mib}}, io.ErrUnexpectedEOF},
		"the first block":  {[]span{{0, mib}}, errSlowDown},
		"one byte":         {[]span{{77, 78}}, io.ErrUnexpectedEOF},
		"scattered blocks": {[]span{{4096, 8192}, {mib + 4096, mib + 8192}, {2*mib + 5, 2*mib + 9}, {7 * mib, 8 * mib}}, errInternal},
		"everything":       {[]span{{0, largeSize}}, errInternal},
		"a hang":           {[]span{middle}, errHangs},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFaultyStore(t)
				s.fill()
				want := bytes.Clone(s.content[suspect])
				for _, gap := range c.gaps {
					clear(want[gap.from:gap.to])
				}
				s.fault = func(key string, wanted span) (int64, error) {
					for _, gap := range c.gaps {
						if sent, err := corrupt(gap, c.err, suspect)(key, wanted); err != nil {
							return sent, err
						}
					}
					return 0, nil
				}
				began := time.Now()
				var content bytes.Buffer
				problem, err := Place{Objects: s}.ReadSalvageable(t.Context(), Tables{}, s.need(suspect), &content)
				require.NoError(t, err)
				require.Equal(t, Unreadable, problem.Kind)
				require.True(t, bytes.Equal(want, content.Bytes()))
				require.Less(t, time.Since(began), 2*time.Minute)
				require.Less(t, s.requests.Load(), int64(1000))
			})
		})
	}
}

func TestReadSalvageableDoesNotTakeAnOutageForAGap(t *testing.T) {
	for _, requests := range []int64{40, 50, 60, 80} {
		synctest.Test(t, func(t *testing.T) {
			s := newFaultyStore(t)
			s.fill()
			s.fault = func(key string, wanted span) (int64, error) {
				if s.requests.Load() > requests {
					return 0, errInternal
				}
				return corrupt(middle, io.ErrUnexpectedEOF, suspect)(key, wanted)
			}
			_, err := Place{Objects: s}.ReadSalvageable(t.Context(), Tables{}, s.need(suspect), &bytes.Buffer{})
			require.Error(t, err)
		})
	}
}
