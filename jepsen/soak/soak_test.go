//go:build long

package soak

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

const (
	// warmUp outlasts the longest chain of expiries.
	warmUp = 3 * time.Hour
	// After that, measuredHours are compared. Each has samplesPerHour.
	measuredHours  = 10
	samplesPerHour = 6
)

func TestResourcesLevelOff(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // the goroutines take turns anyway, and waking a second thread costs CPU
	testbed.Run(t, func(t *testbed.Bed) {
		const day = 24 * time.Hour
		time.Sleep(time.Until(time.Now().Truncate(day).Add(day))) // tables are partitioned by day
		c := startCluster(t)
		require.NoError(t, must.Try(c.startSteadyLoad))
		c.repeat("a tenant", tenantInterval, c.replaceTenant)
		c.repeat("a transient broker", time.Hour, c.runTransientBroker)
		c.repeat("a scrape", 5*time.Minute, func(ctx context.Context, _ int) { c.scrape(ctx) })

		hours := c.measure()
		for _, name := range namesIn(hours) {
			series := seriesOf(hours, name)
			t.Logf("%-70s %v", name, series)
			if keepsGrowing(series) {
				t.Errorf("a resource does not level off: %s, hour by hour: %v", name, series)
			}
		}
	})
}

// measure returns a sample for each hour after the warm-up. It has the requests of that hour, and the minimum of each size. A leak
// raises the minimum, whereas work that waits for its next cycle does not.
func (c *cluster) measure() (hours []sample) {
	// No client is active at this time before a multiple of a minute.
	next := c.began.Add(warmUp - 10*time.Second)
	time.Sleep(time.Until(next))
	c.takeRequests(sample{})
	for range measuredHours {
		var sizes []sample
		for range samplesPerHour {
			next = next.Add(time.Hour / samplesPerHour)
			time.Sleep(time.Until(next))
			require.NoError(c, must.Try(func() { sizes = append(sizes, c.measureSizes()) }))
		}
		hour := minimumOf(sizes)
		c.takeRequests(hour)
		hours = append(hours, hour)
	}
	return hours
}

func (c *cluster) takeRequests(into sample) {
	c.bucket.takeRequests(into)
	c.copy.takeRequests(into)
}

func (c *cluster) measureSizes() sample {
	synctest.Wait()
	sizes := sample{"goroutines": runtime.NumGoroutine()}
	must.Do(c.bucket.countObjects(c.ctx, sizes))
	must.Do(c.copy.countObjects(c.ctx, sizes))
	for line := range strings.Lines(c.scrape(c.ctx)) {
		if !strings.HasPrefix(line, "#") {
			sizes["series of "+line[:strings.IndexAny(line, "{ ")]]++
		}
	}
	c.countRows(sizes)
	return sizes
}

func (c *cluster) scrape(ctx context.Context) string {
	return c.request(ctx, http.MethodGet, testbed.URL(c.node)+"/metrics", "")
}

// countRows counts the rows of every bucket of the state. It restores the state from the archive, because the node's file is in use.
func (c *cluster) countRows(into sample) {
	path := filepath.Join(c.TempDir(), "state.db")
	defer os.Remove(path)
	must.Get(archive.Replay(c.ctx, archive.Source{Objects: c.bucket.Store, ClusterID: c.node.Node().Status().ClusterID}, path))
	must.Do(store.Dump(path, func(store.Meta) error { return nil }, func(row store.Row) error {
		into["rows of "+row.Bucket]++
		return nil
	}))
}
