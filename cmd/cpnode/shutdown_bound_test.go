package main

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
)

// slowService takes the given times, and ignores contexts as a hung disk does.
type slowService struct {
	lifecycle
	drain, close time.Duration
}

func (s slowService) Drain(context.Context) { time.Sleep(s.drain) }

func (s slowService) Close() error {
	time.Sleep(s.close)
	return nil
}

func TestAShutdownIsBounded(t *testing.T) {
	const drain, hung = 7 * time.Second, time.Hour
	for name, test := range map[string]struct {
		service   slowService
		takes     time.Duration
		abandoned bool
	}{
		"a slow close":       {slowService{drain: drain, close: 15 * time.Second}, drain + 15*time.Second, false},
		"a hung close":       {slowService{drain: drain, close: hung}, drain + 20*time.Second - lastWordsTime, true},
		"after a long drain": {slowService{drain: 3 * drain, close: hung}, 3*drain + minCloseTime, true},
		"a hung drain":       {slowService{drain: hung}, 2*drain + maxDrainDelay, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(2 * hung)
			var log strings.Builder
			var c config.Config
			c.Logger, c.Kafka.DrainTime = slog.New(slog.NewTextHandler(&log, nil)), drain
			began := time.Now()
			err := service{lifecycle: test.service, diskHangs: func() bool { return true }}.stop(t.Context(), func() {}, c)
			require.Equal(t, test.takes, time.Since(began), name)
			require.Equal(t, test.abandoned, err != nil, name)
			require.Equal(t, test.service.drain == hung || test.abandoned, strings.Contains(log.String(), "check its disk"), name)
		})
	}
}

func TestASignalEndsAStartThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var c config.Config
		c.Logger = slog.New(slog.DiscardHandler)
		began := time.Now()
		_, err := startUnlessStuck(ctx, c, func(context.Context, config.Config) (service, error) {
			time.Sleep(time.Hour)
			return service{}, nil
		})
		require.ErrorIs(t, err, errStopAbandoned)
		require.Equal(t, time.Minute+stopGrace, time.Since(began))
	})
}
