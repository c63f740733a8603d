package api

import (
	"net/http"

	"github.com/cpnode/cpnode/access"
)

// sessionPath is where a browser trades a password for a token of this node, so that it need not keep the password.
const sessionPath = "/session"

type session struct {
	User      string `json:"user"`
	Token     string `json:"token,omitempty"`
	ExpiresAt int64  `json:"expires_at,omitempty"`
}

// session says who asks (GET), logs in (POST) or logs out (DELETE).
func (s *Server) session(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	if r.Method == http.MethodDelete {
		s.embedded.guard.CloseSession(bearer(r))
		sendJSON(w, http.StatusOK, struct{}{})
		return
	}
	by, err := s.sessionUser(r)
	if err != nil {
		s.refuse(w, r, err)
		return
	}
	answer := session{User: by.Principal()}
	if r.Method == http.MethodPost {
		token, ends := s.embedded.guard.OpenSession(by)
		answer.Token = token
		answer.ExpiresAt = ends.UnixMilli()
	}
	sendJSON(w, http.StatusOK, answer)
}

// sessionUser takes only a password for a new session: a session that could open another would never end.
func (s *Server) sessionUser(r *http.Request) (*access.Identity, error) {
	if r.Method != http.MethodPost {
		return s.logIn(r)
	}
	name, password, _ := r.BasicAuth()
	return s.embedded.guard.Password(r.Context(), s.peerOf(r), name, password)
}
