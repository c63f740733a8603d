package health

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/server/internal/storehealth"
)

func (p *process) isPaused() bool { return locked(p, func() bool { return p.paused }) }

func TestASickBrokerWaitsForRunningJobs(t *testing.T) {
	for name, test := range map[string]struct {
		then   func(*process)
		after  time.Duration
		leaves bool
	}{
		"the jobs end":          {func(p *process) { p.hasJobs = false }, time.Second, true},
		"the jobs go on":        {func(*process) {}, maxJobWait, true},
		"the store returns":     {func(p *process) { p.vitals = storehealth.Vitals{} }, time.Second, false},
		"the successor is gone": {func(p *process) { p.response.HasSuccessor = false }, maxJobWait, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, _ := watch(t)
			p.change(func() { p.vitals, p.hasJobs, p.leading = lost, true, true })
			time.Sleep(2 * time.Second)
			require.True(t, p.InService() && p.isPaused(), name)
			require.False(t, p.Leading(), "the leadership does not wait for jobs")
			p.change(func() { test.then(p) })
			time.Sleep(test.after)
			require.Equal(t, test.leaves, !p.InService(), name)
			require.Equal(t, test.leaves, p.isPaused(), name)
		})
	}
}

func TestALateDiagnosisLeavesNoTimeForJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := watch(t)
		p.change(func() { p.vitals.Slow, p.hasJobs = "3 s", true })
		time.Sleep(withdrawWithin)
		p.change(func() { p.vitals = lost })
		time.Sleep(time.Second)
		require.False(t, p.InService())
	})
}
