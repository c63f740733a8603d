package health

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
)

func TestAWrongAddressIsReportedAndMovesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int32
		p, _ := watch(t, Address{"A", "b:9029", func(context.Context) error {
			dials.Add(1)
			return syscall.ECONNREFUSED
		}})
		after := func(change func()) api.ReportHealthRequest {
			p.change(change)
			time.Sleep(time.Minute)
			return locked(p, func() api.ReportHealthRequest { return p.reported })
		}
		after(func() {})
		require.Zero(t, dials.Load())
		require.Empty(t, after(func() { p.response.Dial = []string{"A"} }).Cause, "a failed dial alone proves nothing")
		report := after(func() { p.response.Missed = []string{"A"} })
		require.Equal(t, api.CauseAddress, report.Cause)
		require.Contains(t, report.Detail, "b:9029")
		require.True(t, p.InService())
		require.Equal(t, api.CauseAddress, after(func() { p.response = api.ReportHealthResponse{} }).Cause, "its clients have given up")
		require.Empty(t, after(func() { p.hasClients = true }).Cause)
	})
}
