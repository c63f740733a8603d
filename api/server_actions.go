package api

import (
	"cmp"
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

// serveAction serves a change that the web UI previews or makes.
func (s *Server) serveAction(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	// This prevents cross-site request forgery. A browser adds its cached password or its certificate to the requests of any site. But
	// a form cannot set this header, and a script needs a preflight for it. So the check also holds if a proxy or an old browser omits
	// Origin.
	if !isFromWebUI(r) {
		s.reject(w, r, ops.Errorf(ops.InvalidRequest, "X-Cpnode-Page: is missing: only the web UI of this node calls this route"))
		return
	}
	if identity := s.admit(w, r, nil); identity != nil {
		response, err := s.runAction(w, r, identity)
		s.sendToConsole(w, r, response, err)
	}
}

// runAction reads the body of an action, and runs it with the user's permissions.
func (s *Server) runAction(w http.ResponseWriter, r *http.Request, identity *access.Identity) (any, error) {
	b := bufferPool.Get().(*buffers)
	b.memory = s.embedded.memory.Part()
	defer b.release()
	body, rejection := s.readBody(w, r, b)
	if rejection != nil {
		return nil, rejection
	}
	plane := &Operations{userCaller{s.embedded, identity}}
	return s.config.Console.Act(r.Context(), identity, plane, strings.TrimPrefix(r.URL.Path, actionsPath), body)
}

// userCaller makes in-process calls on behalf of a user, with the same permission checks and audit lines as that user's HTTP requests.
type userCaller struct {
	embedded *Embedded
	user     *access.Identity
}

func (d userCaller) do(ctx context.Context, name string, req ops.Request, opts []Option) (any, error) {
	response, err := d.embedded.doAs(ctx, d.user, name, req, opts)
	// A preview shows figures of its topic, and a permission on the cluster has got them even if the topic is hidden.
	if described, ok := response.(*ops.DescribeTopicResponse); ok && err == nil {
		asked := req.(*ops.DescribeTopicRequest)
		topic := namedPermission{access.Describe.Topic(cmp.Or(described.TopicName, asked.TopicName)), asked.TopicID}
		if err := d.embedded.visibilityOf(d.user).require(topic.Right, name); err != nil {
			return nil, topic.hideName(d.user, err)
		}
	}
	return response, err
}
