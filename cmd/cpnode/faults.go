//go:build faults

package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
)

// What a fault harness may change in a build with the tag faults. They are taken out
// of the environment, of which the configuration lets nothing stand that it does not know.
var (
	// faultClockOffset is what the node's clock, which stamps entries, is ahead of the
	// machine's, in milliseconds; behind a comma may stand for how many after the start.
	faultClockOffset = takeEnv("CPNODE_FAULT_CLOCK_OFFSET_MS")
	// faultDialFile names a file of lines "address other", read at each connection to
	// another node: it is made to other in place of address.
	faultDialFile = takeEnv("CPNODE_FAULT_DIAL_FILE")
	// faultDelayFile names a file of lines "what milliseconds", read each time: a put into
	// the object store or a get from it takes so much longer, or entries reach the state so late (apply).
	// For stored and commit see cluster.Delays.
	faultDelayFile = takeEnv("CPNODE_FAULT_DELAY_FILE")
)

func takeEnv(name string) string {
	text := os.Getenv(name)
	_ = os.Unsetenv(name) // it fails for names that are none
	return text
}

// injectFaults has the node believe its environment about the clock, the network, the object
// store, which may be nil, and how fast it is itself.
func injectFaults(c *raftnode.Config, objects *objectstore.Lazy) (*objectstore.Lazy, error) {
	if faultClockOffset != "" {
		now, err := wrongClock(faultClockOffset)
		if err != nil {
			return objects, fmt.Errorf("clock offset: %w", err)
		}
		c.Now = now
	}
	if faultDialFile != "" {
		c.Surroundings.Dial = dialElsewhere
	}
	if faultDelayFile != "" {
		c.Surroundings.Apply = applyLate
		objects = slowly(objects)
	}
	return objects, nil
}

// wrongClock is a clock that is off, and set right after a while if the text says so.
func wrongClock(text string) (func() time.Time, error) {
	offset, length, ends := strings.Cut(text, ",")
	by, err := strconv.ParseInt(offset, 10, 64)
	if err != nil {
		return nil, err
	}
	lasts := int64(0)
	if ends {
		if lasts, err = strconv.ParseInt(length, 10, 64); err != nil {
			return nil, err
		}
	}
	began := time.Now()
	return func() time.Time {
		now := time.Now()
		if ends && now.Sub(began) >= time.Duration(lasts)*time.Millisecond {
			return now
		}
		return now.Add(time.Duration(by) * time.Millisecond)
	}, nil
}

func dialElsewhere(ctx context.Context, addr string) (net.Conn, error) {
	other, err := said(faultDialFile, addr)
	if err != nil {
		return nil, err
	}
	var d net.Dialer
	return d.DialContext(ctx, "tcp", cmp.Or(other, addr))
}

// said is what a file of lines "what value" says of it; nothing when it has no such line.
func said(path, what string) (string, error) {
	text, err := os.ReadFile(path)
	for line := range strings.SplitSeq(string(text), "\n") {
		if name, value, ok := strings.Cut(line, " "); ok && name == what {
			return value, nil
		}
	}
	return "", err
}
