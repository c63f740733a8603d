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

// maxTransit is how long a write may be on its way to a node. With the 10 s that a node waits for an outcome it is below
// the time after which the caller gives up, and may send a later write that this one must not overwrite.
const maxTransit = 4 * time.Second

// refuseDelayed refuses a request that names the time of its sending on this server's clock, if that is long ago.
func (s *Server) refuseDelayed(r *http.Request) *ops.Error {
	sent := r.Header.Get(protocol.HeaderClock)
	if sent == "" {
		return nil
	}
	if c := clockOf(sent); c.id == s.clock.id && c.origin.Sub(s.clock.origin) > maxTransit {
		return ops.Errorf(ops.NoLeader, "the request took more than %s to reach this node; nothing was proposed", maxTransit)
	}
	return nil
}

// checkCluster takes the cluster's id out of a request's query, and refuses that of another cluster.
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
