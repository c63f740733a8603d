package walk

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

const (
	mib       = 1 << 20
	largeSize = 8 * mib
)

var (
	suspect = keyOf(1, 10)
	start   = span{0, 1}
	middle  = span{5*mib + 4096, 5*mib + 8192}
)

// fill puts twenty objects for each of two processes, and then a segment. The suspect is by far the largest.
func (s *faultyStore) fill() {
	for process := 1; process <= 2; process++ {
		for sequence := range 20 {
			if key := keyOf(process, sequence); key == suspect {
				s.add(key, largeSize)
			} else {
				s.add(key, int64(1000+sequence*5000))
			}
		}
	}
	s.add(segmentKey, 300)
}

func (s *faultyStore) fillWithOneObject() {
	s.add(suspect, largeSize)
	s.add(segmentKey, 300)
}

func cutAfter(limit int64) fault {
	return func(_ string, s span) (int64, error) {
		if s.size() > limit {
			return limit, io.ErrUnexpectedEOF
		}
		return 0, nil
	}
}

func isAny(string) bool            { return true }
func isSuspect(key string) bool    { return key == suspect }
func isData(key string) bool       { return key != segmentKey }
func isOfProcess1(key string) bool { return strings.HasPrefix(key, "cluster/1/") }

func TestReadTellsAnUnreadableObjectFromAnUnavailableStore(t *testing.T) {
	var sideBySide []string
	for sequence := 5; sequence < 20; sequence++ {
		sideBySide = append(sideBySide, keyOf(1, sequence))
	}
	const storeIsUnavailable = ""
	for name, c := range map[string]struct {
		fault     fault
		hasOneKey bool
		want      objectstore.Cause
	}{
		"cut short":                {fault: corrupt(middle, io.ErrUnexpectedEOF, suspect), want: objectstore.CauseInterrupted},
		"cut at the last byte":     {fault: corrupt(span{largeSize - 1, largeSize}, io.ErrUnexpectedEOF, suspect), want: "interrupted"},
		"503 SlowDownRead":         {fault: corrupt(start, errSlowDown, suspect), want: objectstore.CauseThrottled},
		"500":                      {fault: failing(errInternal, isSuspect), want: objectstore.CauseUnavailable},
		"a hang, also of HEAD":     {fault: failing(errHangs, isSuspect), want: objectstore.CauseTimeout},
		"a hang within the body":   {fault: corrupt(middle, errHangs, suspect), want: objectstore.CauseTimeout},
		"denied":                   {fault: failing(errDenied, isSuspect), want: objectstore.CauseDenied},
		"archived":                 {fault: failing(failure(objectstore.CauseArchived), isAny), want: objectstore.CauseArchived},
		"503 side by side":         {fault: corrupt(start, errSlowDown, sideBySide...), want: objectstore.CauseThrottled},
		"hangs side by side":       {fault: corrupt(start, errHangs, sideBySide...), want: objectstore.CauseTimeout},
		"500 for a directory":      {fault: failing(errInternal, isOfProcess1), want: objectstore.CauseUnavailable},
		"the only object is cut":   {fault: corrupt(middle, io.ErrUnexpectedEOF, suspect), hasOneKey: true, want: "interrupted"},
		"the only object gets 503": {fault: corrupt(start, errSlowDown, suspect), hasOneKey: true, want: objectstore.CauseThrottled},
		"the only object hangs":    {fault: corrupt(middle, errHangs, suspect), hasOneKey: true, want: objectstore.CauseTimeout},
		"an earlier key":           {fault: failing(errKey, isData), want: objectstore.CauseEncryption},

		"the current key":             {fault: failing(errKey, func(key string) bool { return key >= suspect })},
		"the only key":                {fault: failing(errKey, isAny)},
		"the only key of one object":  {fault: failing(errKey, isAny), hasOneKey: true},
		"a policy for the cluster":    {fault: failing(errDenied, isData)},
		"500 for all data":            {fault: failing(errInternal, isData)},
		"all requests hang":           {fault: failing(errHangs, isAny)},
		"a throttled prefix":          {fault: failing(errSlowDown, isOfProcess1)},
		"a throttled prefix of one":   {fault: failing(errSlowDown, isData), hasOneKey: true},
		"a proxy cuts at 1 MiB":       {fault: cutAfter(mib)},
		"a proxy cuts at 10 kB":       {fault: cutAfter(10_000)},
		"a proxy cuts the one object": {fault: cutAfter(10_000), hasOneKey: true},
		"rejected credentials":        {fault: failing(failure(objectstore.CauseBadCredentials), isSuspect)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFaultyStore(t)
				if c.hasOneKey {
					s.fillWithOneObject()
				} else {
					s.fill()
				}
				s.fault = c.fault
				began := time.Now()
				problem, err := Place{Objects: s}.Read(t.Context(), Tables{}, s.need(suspect), &bytes.Buffer{})
				require.Equal(t, c.want, problem.Cause)
				require.Less(t, s.requests.Load(), int64(maxSearchReads+100))
				require.Less(t, s.bytes.Load(), int64((readAttempts+1)*largeSize))
				if c.want == storeIsUnavailable {
					require.Error(t, err)
					return
				}
				require.NoError(t, err)
				require.Equal(t, Unreadable, problem.Kind)
				require.NotContains(t, problem.Text, "DNS")
				isInaccessible := slices.Contains([]objectstore.Cause{"denied", "archived", "encryption"}, c.want)
				require.Equal(t, isInaccessible, problem.IsInaccessible())
				limit := 5 * time.Second
				if c.want == objectstore.CauseTimeout {
					limit = 75 * time.Second
				}
				require.Less(t, time.Since(began), limit)
			})
		})
	}
}

func TestARepairFindsTheObjectsOfAFailedDisk(t *testing.T) {
	var all []string
	for sequence := range 20 {
		all = append(all, keyOf(1, sequence), keyOf(2, sequence))
	}
	for name, c := range map[string]struct {
		fault        fault
		isUnreadable bool
	}{
		"all data is cut short": {corrupt(start, io.ErrUnexpectedEOF, all...), true},
		"all data gets 503":     {corrupt(start, errSlowDown, all...), true},
		"a throttled prefix":    {failing(errSlowDown, isData), false},
		"a policy":              {failing(errDenied, isData), false},
		"an outage":             {failing(errInternal, isAny), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFaultyStore(t)
				s.fill()
				s.fault = c.fault
				problem, err := Place{Objects: s, AcceptsAnyWitness: true}.Read(t.Context(), Tables{}, s.need(suspect), &bytes.Buffer{})
				require.Equal(t, c.isUnreadable, problem.Kind == Unreadable)
				require.Equal(t, c.isUnreadable, err == nil)
			})
		})
	}
}

// withoutKey omits a key from listings.
type withoutKey struct {
	objectstore.Store
	key string
}

func (s withoutKey) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	return s.Store.List(ctx, prefix, after, func(o objectstore.Object) bool { return o.Key == s.key || fn(o) })
}

func TestAnObjectWithCorruptMetadataIsUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFaultyStore(t)
		s.fill()
		s.fault = failing(errInternal, isSuspect)
		place := Place{Objects: withoutKey{s, suspect}}
		read, err := place.ReadSalvageable(t.Context(), Tables{}, s.need(suspect), &bytes.Buffer{})
		require.NoError(t, err)
		require.Equal(t, Unreadable, read.Kind)
		lookedUp, err := place.LookUp(t.Context(), s.need(suspect))
		require.NoError(t, err)
		require.Equal(t, Unreadable, lookedUp.Kind)

		s.fault = failing(errInternal, isAny)
		_, err = place.LookUp(t.Context(), s.need(suspect))
		require.Error(t, err)
	})
}

func TestAStoreThatFailsAtRandomHasNoUnreadableObject(t *testing.T) {
	for _, err := range []error{errInternal, errSlowDown, errHangs, errKey, io.ErrUnexpectedEOF} {
		synctest.Test(t, func(t *testing.T) {
			s := newFaultyStore(t)
			for sequence := range 20 {
				s.add(keyOf(1, sequence), 100)
			}
			for _, rate := range []float64{0.1, 0.3, 0.5, 0.9} {
				s.fault = failing(err, func(string) bool { return rand.Float64() < rate })
				for range 10 {
					require.False(t, IsUnreadable(t.Context(), s, suspect, hangAsTimeout(err)), "%v at a rate of %v", err, rate)
				}
			}
		})
	}
}

func hangAsTimeout(err error) error {
	if err == errHangs {
		return failure(objectstore.CauseTimeout)
	}
	return err
}

func TestASlowResponseIsAwaited(t *testing.T) {
	for name, c := range map[string]struct {
		isSlow  func(string) bool
		latency time.Duration
	}{
		"a slow link": {isAny, 25 * time.Second},
		"a slow tier": {isSuspect, 15 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFaultyStore(t)
				s.fill()
				s.fault = corrupt(span{}, nil)
				s.latency = func(key string) time.Duration {
					if c.isSlow(key) {
						return c.latency
					}
					return time.Millisecond
				}
				problem, err := Place{Objects: s}.Read(t.Context(), Tables{}, s.need(suspect), &bytes.Buffer{})
				require.NoError(t, err)
				require.Zero(t, problem)
			})
		})
	}
}

func TestAnObjectIsUnreadableIfItsListingHangsToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFaultyStore(t)
		s.fill()
		s.unlistable = suspect
		s.fault = failing(errHangs, isSuspect)
		require.True(t, IsUnreadable(t.Context(), s, suspect, failure(objectstore.CauseTimeout)))
		s.fault = failing(errHangs, isAny)
		require.False(t, IsUnreadable(t.Context(), s, suspect, failure(objectstore.CauseTimeout)))
	})
}

func TestAnOutageThatBeginsDuringAHangMarksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFaultyStore(t)
		s.add(suspect, 100)
		s.add(keyOf(1, 11), 100)
		outageAt := time.Now().Add(5 * time.Second)
		s.fault = failing(errHangs, func(key string) bool { return key == suspect || time.Now().After(outageAt) })
		require.False(t, IsUnreadable(t.Context(), s, suspect, failure(objectstore.CauseTimeout)))
	})
}

func TestReadKeepsTheBytesThatHaveArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFaultyStore(t)
		s.fill()
		s.fault = corrupt(middle, io.ErrUnexpectedEOF, suspect)
		var content bytes.Buffer
		_, err := Place{Objects: s}.Read(t.Context(), Tables{}, s.need(suspect), &content)
		require.NoError(t, err)
		require.True(t, bytes.Equal(s.content[suspect][:middle.from], content.Bytes()))
	})
}
