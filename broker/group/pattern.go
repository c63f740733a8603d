package group

import (
	"context"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/expression"
)

// Viewer is the principal of a member. The principal's permissions decide which topics the member's regular expression may match.
type Viewer struct {
	Kind access.Kind
	Name string
	Host string // an IP address
	// Groups holds the group claims of an OAuth token.
	Groups access.Groups
}

// Permissions decides which topics a user may describe.
type Permissions interface {
	// Version returns a number that changes whenever a result of MayDescribe may have changed.
	Version() uint64
	MayDescribe(who Viewer) func(topic string) bool
}

// pattern is a regular expression that members subscribe by.
type pattern struct {
	*expression.Expression
	members int
}

// compilePattern compiles a regular expression. The result is nil for the empty string, with which a member ends a pattern subscription.
func compilePattern(ctx context.Context, text string) (*pattern, error) {
	if text == "" {
		return nil, nil
	}
	compiled, err := expression.Compile(ctx, text)
	if err != nil {
		return nil, err
	}
	return &pattern{Expression: compiled}, nil
}

// matchesAny reports whether any pattern matches any of the topics. Matching may be slow, and so must not run under the lock.
func matchesAny(ctx context.Context, patterns []*pattern, topics ...string) (bool, error) {
	for _, p := range patterns {
		for _, topic := range topics {
			if matches, err := p.Matches(ctx, topic); matches || err != nil {
				return matches, err
			}
		}
	}
	return false, nil
}
