package api

import (
	"context"
	"net/http"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

// actionsPath is followed by the name of a change that the web UI makes.
const actionsPath = consolePath + "actions/"

func (s *Server) isAction(r *http.Request) bool {
	return s.config.Console != nil && s.config.Console.Act != nil && strings.HasPrefix(r.URL.Path, actionsPath)
}

func (s *Server) serveAction(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	// A browser adds its cached password or its certificate to the requests of any site. No form and no request without a
	// preflight can carry this header, so this holds also where a proxy or an old browser leaves out Origin.
	if !fromScript(r) {
		s.refuse(w, r, ops.Errorf(ops.InvalidRequest, "X-Cpnode-Page: is missing: only the web UI of this node calls this route"))
		return
	}
	if by := s.admit(w, r, nil); by != nil {
		response, err := s.act(w, r, by)
		s.sendToConsole(w, r, response, err)
	}
}

func (s *Server) act(w http.ResponseWriter, r *http.Request, by *access.Identity) (any, error) {
	if err := s.hosts.checkChange(r, by); err != nil {
		return nil, err
	}
	b := bufferPool.Get().(*buffers)
	b.memory = s.embedded.memory.Part()
	defer b.release()
	body, refused := s.readBody(w, r, b)
	if refused != nil {
		return nil, refused
	}
	plane := &Operations{delegate{s.embedded, by}}
	return s.config.Console.Act(r.Context(), by, plane, strings.TrimPrefix(r.URL.Path, actionsPath), body)
}

// delegate makes calls in this process for a user, with the checks and the audit lines of that user's HTTP requests.
type delegate struct {
	embedded *Embedded
	user     *access.Identity
}

func (d delegate) do(ctx context.Context, name string, req ops.Request, opts []Option) (any, error) {
	return d.embedded.doAs(ctx, d.user, name, req, opts)
}
