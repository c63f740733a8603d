//go:build faults

package server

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
	"github.com/cpnode/cpnode/store"
)

// Fault injection, in builds with the tag faults. The variables are removed from the environment because the
// configuration rejects unknown ones.
var (
	// faultClockOffset is "OFFSET" or "OFFSET,DURATION" in milliseconds: how far the node's clock is ahead, and for
	// how long after the start.
	faultClockOffset = takeEnv("CPNODE_FAULT_CLOCK_OFFSET_MS")
	// faultDialFile names a file of lines "address other", read on each dial: other is dialed instead of address.
	faultDialFile = takeEnv("CPNODE_FAULT_DIAL_FILE")
	// faultDelayFile names a file of lines "what milliseconds", read on each use: the delay of a put, a get
	// or the apply of an entry.
	// For the others see cluster.Delays.
	faultDelayFile = takeEnv("CPNODE_FAULT_DELAY_FILE")
	// faultHangFile names a file. While it exists, writes of the raft log and syncs of the state do not return.
	faultHangFile = takeEnv("CPNODE_FAULT_HANG_FILE")
	// faultSnapshotRetentionMs replaces the day for which the snapshots of tables are kept.
	faultSnapshotRetentionMs = takeEnv("CPNODE_FAULT_SNAPSHOT_RETENTION_MS")
)

// faultSnapshotRetention is 0 unless the variable is a number.
func faultSnapshotRetention() time.Duration {
	ms, _ := strconv.Atoi(faultSnapshotRetentionMs)
	return time.Duration(ms) * time.Millisecond
}

func takeEnv(name string) string {
	text := os.Getenv(name)
	_ = os.Unsetenv(name) // it fails only for invalid names
	return text
}

// injectFaults applies the variables above to the node and to the object store, which may be nil.
func injectFaults(c *raftnode.Config, objects *objectstore.Lazy) (*objectstore.Lazy, error) {
	if faultClockOffset != "" {
		now, err := skewedClock(faultClockOffset)
		if err != nil {
			return objects, fmt.Errorf("clock offset: %w", err)
		}
		c.Now = now
	}
	if faultDialFile != "" {
		c.Surroundings.Dial = dialRedirected
	}
	if faultDelayFile != "" {
		c.Surroundings.Apply = applyLate
		objects = withDelays(objects)
	}
	if faultHangFile != "" {
		c.Surroundings.LogWrite = awaitDisk
		c.Surroundings.State = holdSyncs
	}
	return objects, nil
}

// awaitDisk returns when the disk does not hang.
func awaitDisk() {
	for {
		if _, err := os.Stat(faultHangFile); err != nil {
			return
		}
		time.Sleep(delayInterval)
	}
}

// holdSyncs is raftnode.Surroundings.State. Other changes pass, as they do into the page cache of a disk that hangs.
func holdSyncs(c store.Change) error {
	if c.Op == store.OpSync {
		awaitDisk()
	}
	return nil
}

// skewedClock returns the clock that faultClockOffset describes.
func skewedClock(text string) (func() time.Time, error) {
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

func dialRedirected(ctx context.Context, addr string) (net.Conn, error) {
	other, err := lookupLine(faultDialFile, addr)
	if err != nil {
		return nil, err
	}
	var d net.Dialer
	return d.DialContext(ctx, "tcp", cmp.Or(other, addr))
}

// lookupLine returns the value for what in a file of lines "what value", or "" if there is none.
func lookupLine(path, what string) (string, error) {
	text, err := os.ReadFile(path)
	for line := range strings.SplitSeq(string(text), "\n") {
		if name, value, ok := strings.Cut(line, " "); ok && name == what {
			return value, nil
		}
	}
	return "", err
}
