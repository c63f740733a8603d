package brokers

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	javaGroup    = "java"
	franzGoGroup = "franz-go"
	staticMember = "java-static"

	// franzGoSession is the shortest that brokers allow: who is not heard of by the next coordinator for
	// so long loses its partitions, and must know it by then. Java's members have their default.
	franzGoSession = 6 * time.Second
)

// groups are those that read a topic, one for each client that is installed, with two members each:
// a static one and another, who know different brokers.
type groups struct {
	run     *running
	names   []string
	java    []*foreign // the static one first; none without Java
	franzGo []*kafka.Member
	cuts    int // of coordinators so far
}

func (r *running) joinGroups(ctx context.Context) *groups {
	g := &groups{run: r, names: []string{franzGoGroup}}
	g.franzGo = []*kafka.Member{g.joinFranzGo(0), g.joinFranzGo(1)}
	if r.runtimes.HasJava() {
		static := g.joinStatic()
		other := r.startForeign("java-dynamic", r.runtimes.Java("Member", r.KafkaAddrs()[1], readTopic, javaGroup, "java-dynamic"))
		g.java, g.names = []*foreign{static, other}, append(g.names, javaGroup)
	}
	g.awaitShared(ctx)
	return g
}

// joinFranzGo starts a member, which is the static one if it is the first.
func (g *groups) joinFranzGo(i int) *kafka.Member {
	return must.Get(g.run.clients.At(g.run.KafkaAddrs()[i]).Join(kafka.Membership{
		Group: franzGoGroup, Name: fmt.Sprint("franz-go-", i), Topic: readTopic, Static: i == 0, Session: franzGoSession}))
}

func (g *groups) joinStatic() *foreign {
	return g.run.startForeign(staticMember,
		g.run.runtimes.Java("Member", g.run.KafkaAddrs()[0], readTopic, javaGroup, staticMember, "static"))
}

// awaitShared waits until each member of Java's group has its share for a while.
func (g *groups) awaitShared(ctx context.Context) {
	const quiet = 3 * time.Second
	moved, since := -1, time.Now()
	must.Await(ctx, "members to share the partitions", func() bool {
		if now := g.moved(); now != moved {
			moved, since = now, time.Now()
		}
		owned := 0
		for _, m := range g.java {
			owned += m.owns()
		}
		return len(g.java) == 0 || owned == readPartitions && time.Since(since) > quiet
	})
}

// moved is how often a partition was given to a member of Java's group, or let go.
func (g *groups) moved() (times int) {
	for _, m := range g.java {
		times += m.moved()
	}
	return times
}

// restartStatic ends the static member of each group, and starts it again.
func (g *groups) restartStatic(ctx context.Context) {
	g.franzGo[0].Leave()
	g.franzGo[0] = g.joinFranzGo(0)
	if len(g.java) > 0 {
		must.Do(patiently(ctx, g.java[0].Stop))
		g.java[0] = g.joinStatic()
	}
}

func (g *groups) leave(ctx context.Context) (err error) {
	for _, m := range g.franzGo {
		m.Leave()
	}
	for _, m := range g.java {
		err = errors.Join(err, patiently(ctx, m.Stop))
	}
	return err
}
