package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/cpnode/cpnode/test/framework/must"
)

// attempts bounds the tries to kill a leader at a given point: if it is fenced just before, another broker takes the
// next step of the protocol.
const attempts = 5

// killAt runs a switch whose leader is killed at a point of the protocol and later restarted. Every copy of the prefix
// that must no longer be trusted is overwritten.
func (c *cluster) killAt(ctx context.Context, point string, random *rand.Rand, restartAfter time.Duration) {
	for range attempts {
		var killed bool
		must.In("leader killed "+point, func() { killed = c.tryKillAt(ctx, point, random, restartAfter) })
		if killed {
			return
		}
		c.say("the switch was over before a leader was killed: again")
	}
	must.Fail("in %d attempts no leader was killed %s", attempts, point)
}

func (c *cluster) tryKillAt(ctx context.Context, point string, random *rand.Rand, restartAfter time.Duration) (killed bool) {
	p := c.newTopic(ctx, fmt.Sprintf("kill-%s-%d", point, random.Uint32()), random.IntN(len(c.layout.Brokers)))
	p.send(ctx, 500+random.IntN(1000), 1+random.IntN(100))
	must.Do(os.WriteFile(c.killFile(point), nil, 0o600))
	p.meanwhile(ctx, func(ctx context.Context) {
		c.beginSwitch(ctx, p.ref)
		killed = c.surviveKill(ctx, p, point, restartAfter)
		c.prefixDeleted(ctx, p.ref)
	})
	p.send(ctx, 10, 1)
	c.readWholeEverywhere(ctx, p.ref, p.next.Load())
	return killed
}

func (c *cluster) killFile(point string) string {
	return points{dir: pointsDir(c.dir)}.killFile(point)
}

// surviveKill waits for the kill, and restarts the broker after a while. It returns false if the switch completed
// without a kill.
func (c *cluster) surviveKill(ctx context.Context, p *producer, point string, restartAfter time.Duration) (killed bool) {
	var dead int32
	c.until(ctx, "the leader is killed", func() {
		for id, process := range c.all() {
			if process.over() {
				dead = id
				return
			}
		}
		c.onAll(ctx, p.ref, withoutPrefix)
		must.Do(os.Remove(c.killFile(point))) // otherwise a broker has taken it, and is about to be killed
	})
	if dead == 0 {
		return false
	}
	c.say("broker %d was killed %s", dead, point)
	must.Sleep(ctx, restartAfter)
	n := c.tamperUntrusted(ctx, p)
	c.say("payloads of %d local prefix segments overwritten", n)
	c.start(dead)
	c.allServing(ctx, "the killed broker is back")
	return true
}

// tamperUntrusted overwrites the prefix on brokers that know the flag. Once the flag is committed it also does so on
// stopped brokers, which learn of it before they serve again.
func (c *cluster) tamperUntrusted(ctx context.Context, p *producer) (segments int) {
	d := c.describe(ctx, p.ref)
	if !d.ClassicPrefixInRemoteStorage {
		return 0
	}
	for id, process := range c.all() {
		if !process.over() {
			s, err := call[statusAnswer](ctx, c.addr(id), verbStatus, statusRequest{p.ref})
			if err != nil || !s.State.Diskless() {
				continue // it does not know of the flag yet
			}
		}
		segments += c.tamper(id, p.ref, d.ClassicToDisklessStartOffset)
	}
	return segments
}
