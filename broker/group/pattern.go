package group

import (
	"context"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/expression"
)

// Viewer is the user of a member, whose permissions decide which topics its regular expression matches.
type Viewer struct {
	Kind access.Kind
	Name string
	Host string // an IP address
	// Groups are those of an OAuth token.
	Groups access.Groups
}

// Permissions say which topics a user may describe.
type Permissions interface {
	// Version changes whenever a result of MayDescribe may.
	Version() uint64
	MayDescribe(who Viewer) func(topic string) bool
}

// pattern is a regular expression that members subscribe by.
type pattern struct {
	*expression.Expression
	members int
}

// compilePattern returns nil for the empty expression, with which a member ends such a subscription.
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

// matchesAny reports whether an expression matches one of the topics. It may be slow, so it must not run under the lock.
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
