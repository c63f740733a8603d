package ops

import "fmt"

// These limits exist because each node holds all users and ACLs in memory. Apply enforces them, so changing one requires a new
// feature level.
const (
	maxUsers         = 10_000
	maxTokensPerUser = 32
	maxACLs          = 50_000
)

// AccessChange is the common part of the responses to changes of users, tokens, ACLs, and whether authentication is required.
type AccessChange struct {
	Error   Code     `json:"error"`
	Message string   `json:"message,omitzero" default:"" doc:"Human-readable error message."`
	Behind  []string `json:"behind,omitzero" default:"[]" doc:"Nodes that did not confirm the change: they enforce the old rules until they have caught up."`
}

// Change returns c. It gives access to this part of any response that embeds it.
func (c *AccessChange) Change() *AccessChange { return c }

// accessChanged returns the result of a successful change.
func accessChanged() AccessChange { return AccessChange{Error: None} }

// accessRejected returns a result with an error code and a formatted message.
func accessRejected(code Code, format string, args ...any) AccessChange {
	return AccessChange{Error: code, Message: fmt.Sprintf(format, args...)}
}

// noSuchUser returns the result for a user that does not exist.
func noSuchUser(name string) AccessChange {
	return accessRejected(ResourceNotFound, "user %q does not exist", name)
}

// WithoutSecrets returns a copy of a request or a command without its salts, hashes and inline records, for logs and dumps. If v
// has none, it is returned unchanged, and hidden is false.
func WithoutSecrets[T any](v T) (_ T, hidden bool) {
	if s, ok := any(v).(interface{ withoutSecrets() any }); ok {
		if clean := s.withoutSecrets(); clean != nil {
			return clean.(T), true
		}
	}
	if c, ok := any(v).(*commitFile); ok && c.request.isInline() {
		return c.withoutRecords().(T), true
	}
	return v, false
}
