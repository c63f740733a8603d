package group

import (
	"fmt"
	"regexp"
	"regexp/syntax"

	"github.com/cpnode/cpnode/access"
)

// Viewer is the user of a member, whose permissions decide which topics its regular expression matches.
type Viewer struct {
	Kind access.Kind
	Name string
	Host string // an IP address
}

// Permissions say which topics a user may describe.
type Permissions interface {
	// Version changes whenever an answer of MayDescribe may.
	Version() uint64
	MayDescribe(who Viewer) func(topic string) bool
}

// pattern is a regular expression that members subscribe by.
type pattern struct {
	matcher *regexp.Regexp
	bytes   int // about what it takes in memory
	members int
}

// maxInstructions bounds an expression: a short one with counted repetitions can compile to a hundred megabytes.
const maxInstructions, instructionBytes = 50_000, 48

// compilePattern returns nil for the empty expression, with which a member ends such a subscription.
func compilePattern(expression string) (*pattern, error) {
	if expression == "" {
		return nil, nil
	}
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil, err
	}
	size := instructions(parsed)
	if size > maxInstructions {
		return nil, fmt.Errorf("it compiles to more than %d instructions", maxInstructions)
	}
	// The printed form, because the client's could close the bracket or quote what follows it.
	matcher, err := regexp.Compile(`^(?:` + parsed.String() + `)$`)
	return &pattern{matcher: matcher, bytes: size * instructionBytes}, err
}

func instructions(r *syntax.Regexp) int {
	n := 1 + len(r.Rune)
	for _, sub := range r.Sub {
		n += instructions(sub)
	}
	return n * max(1, r.Min, r.Max)
}

// subscribes reports whether a member names a topic, or has an expression that matches it.
func (c *consumerGroup) subscribes(topic string) bool {
	for _, p := range c.patterns {
		if p.matcher.MatchString(topic) {
			return true
		}
	}
	return c.topics[topic] > 0
}
