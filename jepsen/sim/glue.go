package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/tableoverride"
	"github.com/cpnode/cpnode/test/framework/fakeglue"
	"github.com/cpnode/cpnode/test/framework/must"
)

// glueFaults are what AWS Glue does to the leader. A delayed request takes effect even after its sender has died.
var glueFaults = []fakeglue.Fault{
	{Refused: true}, {Refused: true}, {Code: "InternalServiceException"}, {Code: "AccessDeniedException", Operation: "UpdateTable"},
	{Rate: 1}, {LostResponses: true, Operation: "UpdateTable"}, {LostResponses: true, Operation: "CreateTable"},
	{Delay: 3 * time.Second, Operation: "UpdateTable"}, {Delay: 3 * time.Second, Operation: "CreateTable"}, {Delay: 500 * time.Millisecond},
}

// drillIP is the machine of a read-only node.
var drillIP = netip.MustParseAddr("127.0.3.1")

// roundTripper is a function as an http.RoundTripper.
type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// useGlue gives a node the Glue settings. No request reaches the endpoint, because transport replaces the network.
func useGlue(c *server.Config, transport roundTripper) {
	c.Tables.Glue = server.TableGlue{Database: fakeglue.Database, Region: "eu-west-1", Endpoint: "http://127.0.0.1:1"}
	values := tableoverride.Of(c)
	values.GlueTransport = transport
	tableoverride.Set(c, values)
}

// glueTransport sends nothing once the process has crashed.
func (m *machine) glueTransport(p *process) roundTripper {
	return func(r *http.Request) (*http.Response, error) {
		if p.dead() {
			return nil, errors.New("the process has ended")
		}
		return m.cluster.glue.RoundTrip(r)
	}
}

// glueLoad injects Glue's faults, renames tables, and runs the checker.
type glueLoad struct {
	*mixedLoad
	checker *glueChecker
	stop    func()
}

func (l *mixedLoad) startGlue(ctx context.Context) *glueLoad {
	g := &glueLoad{mixedLoad: l, checker: newGlueChecker(l)}
	ctx, cancel := context.WithCancel(ctx)
	calmAt := time.Now().Add(mixedLength)
	var running sync.WaitGroup
	running.Go(func() { g.injectFaults(ctx, calmAt) })
	running.Go(func() { g.renameTables(ctx, calmAt) })
	running.Go(func() { g.checker.run(ctx) })
	g.stop = func() {
		cancel()
		running.Wait()
	}
	return g
}

// injectFaults spares Glue in a quarter of the seeds, so that the check of deleted files applies throughout.
func (g *glueLoad) injectFaults(ctx context.Context, calmAt time.Time) {
	random := rand.New(rand.NewPCG(g.scenario.Seed, 8))
	if random.IntN(4) == 0 {
		return
	}
	for sleep.For(ctx, ms(random.Int64N(5000))) == nil && time.Now().Before(calmAt) {
		fault := oneOf(random, glueFaults...)
		g.say("Glue has the fault %+v", fault)
		g.checker.isDown.Store(true)
		g.glue.SetFault(fault)
		sleep.For(ctx, ms(500+random.Int64N(9000)))
		g.glue.SetFault(fakeglue.Fault{})
		g.checker.isDown.Store(false)
	}
}

// renameTables uses few names, so that a table often takes the name that another has just released.
func (g *glueLoad) renameTables(ctx context.Context, calmAt time.Time) {
	random := rand.New(rand.NewPCG(g.scenario.Seed, 9))
	for sleep.For(ctx, ms(random.Int64N(12_000))) == nil && time.Now().Before(calmAt) {
		_ = must.Try(func() { // a failed rename changes nothing that the checker relies on
			g.atLeader(ctx, func(ctx context.Context, leader *process) {
				listed := must.Get(leader.plane.ListTables(ctx, &ops.ListTablesRequest{})).Tables
				must.Hold(len(listed) > 0, "there is no table")
				request := &ops.AlterTableRequest{TableID: oneOf(random, listed...).TableID, Name: fmt.Sprint("renamed_", random.IntN(2))}
				must.Do(must.Get(leader.plane.AlterTable(ctx, request)).Err())
				g.reach(renamedInGlue)
			})
		})
	}
}

// drill runs a read-only node with the cluster's Glue settings beside the cluster.
func (g *glueLoad) drill(ctx context.Context) {
	const runFor = 3 * time.Second
	dir := filepath.Join(g.dir, "read-only")
	defer os.RemoveAll(dir)
	self := raftnode.Peer{ID: "drill", Addr: netip.AddrPortFrom(drillIP, raftPort).String()}
	objects := g.bucket.NewPath().NewClient(nil)
	within(ctx, settleWithin, "the archive cannot be restored for a drill", func() {
		must.Do(os.RemoveAll(dir))
		_, _, err := archive.Restore(ctx, archive.RestoreOptions{Objects: objects, ReadOnly: true}, dir, self)
		must.Do(err)
	})
	host := g.network.Start(drillIP)
	defer host.Stop()
	c := server.DefaultConfig()
	hostnet.Set(&c, host)
	c.HTTPAddr = netip.AddrPortFrom(drillIP, httpPort).String()
	c.KafkaAddr = ""
	c.Objects = objects
	c.Logger = g.logger(self.ID)
	c.Registry = prometheus.NewRegistry()
	c.Node.NodeID = self.ID
	c.Node.DataDir = dir
	c.Node.RaftAddr = self.Addr
	c.Node.Surroundings.Listen = func(addr string) (net.Listener, error) { return host.Listen(addr) }
	c.Node.Surroundings.Dial = host.Dial
	tableoverride.Set(&c, tableoverride.Values{StoreURL: tableStoreURL(g.bucket)})
	useGlue(&c, func(r *http.Request) (*http.Response, error) {
		if operation := r.Header.Get("X-Amz-Target"); operation != "AWSGlue.GetTable" && operation != "AWSGlue.GetTables" {
			g.fail("a drill publishes to Glue: %s", operation)
		}
		return g.glue.RoundTrip(r)
	})
	node := must.Get(server.Start(ctx, c))
	defer func() { must.Do(node.Close()) }()
	within(ctx, beginWithin, "the read-only node does not become ready", func() { must.Do(node.Ready()) })
	must.Sleep(ctx, runFor)
	g.reach(drilledBesideGlue)
}
