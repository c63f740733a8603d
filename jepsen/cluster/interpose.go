package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/jepsen/network"
	"github.com/cpnode/cpnode/server/localcluster"
)

// What a build with the tag faults takes from its environment; see cmd/cpnode.
const (
	dialFileVar = "CPNODE_FAULT_DIAL_FILE"
	clockVar    = "CPNODE_FAULT_CLOCK_OFFSET_MS"
	delayVar    = "CPNODE_FAULT_DELAY_FILE"
)

// SkewClock sets the node's clock ahead of the machine's, from its next start on. It is
// for a binary that HasFaults.
func SkewClock(n *localcluster.Node, by time.Duration) {
	n.Env[clockVar] = strconv.FormatInt(by.Milliseconds(), 10)
}

// SkewClockFor is SkewClock for so long after each start; then the clock is set right.
func SkewClockFor(n *localcluster.Node, by, length time.Duration) {
	n.Env[clockVar] = fmt.Sprintf("%d,%d", by.Milliseconds(), length.Milliseconds())
}

// Delays are what a node is slow at, while it goes on with all else.
type Delays struct {
	Put   time.Duration // how much longer it takes to put an object into the store
	Get   time.Duration // the same for reading one
	Apply time.Duration // how old an entry is when it reaches the node's state
	// Stored is how long a put goes on when its object is there.
	Stored time.Duration
	// Commit is how late the first try of a broker's inline commit arrives; its outcome is unknown at once.
	Commit time.Duration
	// ObjectCommit is how long a broker's commit of an object is on its way.
	ObjectCommit time.Duration
	// GroupWrite is how long a coordinator's write of a group waits. GroupLate is Commit for such a write.
	GroupWrite, GroupLate time.Duration
	// ShareWrite and ShareLate are the same for a holder's write of share partitions.
	ShareWrite, ShareLate time.Duration
}

// Delay slows the node, at once and until it is told otherwise. It is for nodes that AllowDelays
// was called for.
func Delay(n *localcluster.Node, by Delays) error {
	var lines strings.Builder
	for what, delay := range map[string]time.Duration{
		"put": by.Put, "get": by.Get, "apply": by.Apply, "stored": by.Stored, "commit": by.Commit, "object-commit": by.ObjectCommit,
		"group-write": by.GroupWrite, "group-late": by.GroupLate, "share-write": by.ShareWrite, "share-late": by.ShareLate,
	} {
		fmt.Fprintln(&lines, what, delay.Milliseconds())
	}
	return replaceFile(n.Env[delayVar], lines.String())
}

// AllowDelays lets Delay slow a node that has not run yet, of a binary that HasFaults. Its store should be a
// directory: in a bucket, such a node reads a range by a GET of the whole object.
func AllowDelays(n *localcluster.Node) { n.Env[delayVar] = n.Dir + ".delays" }

// replaceFile lets nobody read half of the content.
func replaceFile(path, content string) error {
	if err := os.WriteFile(path+".new", []byte(content), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// Interpose puts a proxy between any two nodes, also those that are added later.
// It is for nodes that have not run yet, of a binary that HasFaults.
func Interpose(c *localcluster.Cluster) error {
	c.Network = proxies{network.New()}
	return c.Network.Connect(c)
}

// proxies is the localcluster.Network that Interpose installs.
type proxies struct{ *network.Links }

// Links are the proxies of a cluster that Interpose was called for.
func Links(c *localcluster.Cluster) *network.Links { return c.Network.(proxies).Links }

// CutOff holds up what a node sends to all others, what it is sent, or both, until the links heal.
func CutOff(c *localcluster.Cluster, n *localcluster.Node, sends, hears bool) {
	for _, other := range c.Others(n) {
		if sends {
			Links(c).Cut(n.ID, other.ID)
		}
		if hears {
			Links(c).Cut(other.ID, n.ID)
		}
	}
}

// Connect tells every node where it reaches the others. A node reads that at each
// connection.
func (p proxies) Connect(c *localcluster.Cluster) error {
	for _, n := range c.Nodes {
		var lines strings.Builder
		for _, other := range c.Others(n) {
			proxy, err := p.Between(n.ID, other.ID, other.RaftAddr)
			if err != nil {
				return err
			}
			fmt.Fprintf(&lines, "%s %s\n", other.RaftAddr, proxy)
		}
		path := filepath.Join(filepath.Dir(n.Dir), n.ID+".dial")
		if err := replaceFile(path, lines.String()); err != nil {
			return err
		}
		n.Env[dialFileVar] = path
	}
	return nil
}
