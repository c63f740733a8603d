package ops

import "fmt"

// Each node holds all users and ACLs in memory. Apply goes by these bounds, so only a new feature level changes them.
const (
	maxUsers         = 10_000
	maxTokensPerUser = 32
	maxACLs          = 50_000
)

// AccessChange is the answer to a change of users, tokens, ACLs or the switch.
type AccessChange struct {
	Error   Code     `json:"error"`
	Message string   `json:"message,omitzero" default:"" doc:"Human-readable error message."`
	Behind  []string `json:"behind,omitzero" default:"[]" doc:"Nodes that did not confirm the change: they enforce the old rules until they have caught up."`
}

// Change gives the part that all of these answers share.
func (c *AccessChange) Change() *AccessChange { return c }

func accessChanged() AccessChange { return AccessChange{Error: None} }

func accessRefused(code Code, format string, args ...any) AccessChange {
	return AccessChange{Error: code, Message: fmt.Sprintf(format, args...)}
}

func noSuchUser(name string) AccessChange {
	return accessRefused(ResourceNotFound, "user %q does not exist", name)
}

// WithoutSecrets is a copy of a request or a command without its salts, hashes and records, for logs and dumps.
// One that has none is returned as it is.
func WithoutSecrets[T any](v T) (_ T, hidden bool) {
	if s, ok := any(v).(interface{ withoutSecrets() any }); ok {
		if clean := s.withoutSecrets(); clean != nil {
			return clean.(T), true
		}
	}
	if c, ok := any(v).(*commitFile); ok && c.request.inline() {
		return c.withoutRecords().(T), true
	}
	return v, false
}
