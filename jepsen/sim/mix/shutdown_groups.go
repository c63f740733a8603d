package mix

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/test/framework/must"
)

// handOverWithin is how long the group of a broker that has exited may still be unavailable. The broker's session lasts longer.
const handOverWithin = 800 * time.Millisecond

// movingGroup is a group whose coordinator shuts down while a client commits offsets.
type movingGroup struct {
	name    string
	log     partition
	history commitHistory
}

// newMovingGroup returns a group that the broker at addr coordinates, or any group if a few names yield none.
func (a *actor) newMovingGroup(ctx context.Context, addr string, log partition) *movingGroup {
	const names = 8
	g := &movingGroup{log: log}
	for i := range names {
		g.name = fmt.Sprint(log.Name, "-", i)
		found := a.admin.FindGroupCoordinators(ctx, g.name)[g.name]
		if net.JoinHostPort(found.Host, strconv.Itoa(int(found.Port))) == addr {
			break
		}
	}
	return g
}

// commitDuringShutdown commits offsets until busy ends.
func (a *actor) commitDuringShutdown(ctx context.Context, g *movingGroup) {
	r := &route{actor: a, group: g.name}
	for a.goesOn(60 * time.Millisecond) {
		commit := offsetCommit{membership: nonMember(g.name), topic: g.log.topic, partitions: []int32{g.log.index}}
		commit.offset = g.history.begin()
		err := sendCommit(ctx, r, commit)
		g.history.end(commit.offset, outcomeOf(err))
		r.note(err)
	}
}

// checkHandedOver demands that another broker coordinates the group before the stopped one has started again.
func (a *actor) checkHandedOver(ctx context.Context, g *movingGroup) {
	const pause = 50 * time.Millisecond
	deadline := time.Now().Add(handOverWithin)
	for {
		asking, cancel := context.WithTimeout(ctx, handOverWithin/3)
		err := must.Try(func() { a.fetchOffset(asking, a.coordinatorOf(asking, g.name), offsetFetch{group: g.name, log: g.log}) })
		cancel()
		if err == nil {
			a.observer.Reach(groupHandedOver)
			return
		}
		if time.Now().After(deadline) {
			a.observer.Fail("a broker has shut down without handing over its groups: %s gets %v", g.name, err)
			return
		}
		must.Sleep(ctx, pause)
	}
}
