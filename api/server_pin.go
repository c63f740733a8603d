package api

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
)

// maxTransit is how long a Remote's write may take to reach a node. Together with the 10 s for which a node waits for an outcome, it is
// below the caller's AttemptTimeout. So by the time that the caller gives up and sends a later write, this one has been applied or
// never will be, and cannot overwrite the later one.
const maxTransit = 4 * time.Second

// rejectDelayed rejects a request whose send time, by this server's clock, is more than maxTransit ago.
func (s *Server) rejectDelayed(r *http.Request) *ops.Error {
	sent := r.Header.Get(protocol.HeaderClock)
	if sent == "" {
		return nil
	}
	// A reading that has aged in transit makes the clock seem to have started later, by just the time in transit.
	// A reading of another server's clock, as after a restart, cannot be compared and is ignored.
	reading := clockOf(sent)
	transit := reading.origin.Sub(s.clock.origin)
	if reading.id == s.clock.id && transit > maxTransit {
		return ops.Errorf(ops.NoLeader, "the request took more than %s to reach this node; nothing was proposed", maxTransit)
	}
	return nil
}

// checkCluster removes the cluster's id from a request's query, and rejects the request if that is not this node's cluster.
func (s *Server) checkCluster(w http.ResponseWriter, r *http.Request) error {
	const prefix = protocol.ParamCluster + "="
	if !strings.Contains(r.URL.RawQuery, prefix) {
		return nil
	}
	own := s.embedded.clusterID()
	foreign := false
	r.URL.RawQuery = strings.Join(slices.DeleteFunc(strings.Split(r.URL.RawQuery, "&"), func(param string) bool {
		id, ok := strings.CutPrefix(param, prefix)
		foreign = foreign || (ok && (id != own || own == ""))
		return ok
	}), "&")
	w.Header().Set(protocol.HeaderCluster, cmp.Or(own, noCluster))
	if foreign {
		return ops.Errorf(ops.NoLeader, "%s: this node belongs to cluster %s", protocol.ParamCluster, cmp.Or(own, noCluster))
	}
	return nil
}
