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

// wideRunes can end a range of a hundred thousand characters, whose case the parser folds one by one.
var wideRunes = regexp.MustCompile(`[^[:ascii:]]|\\x\{|\\[pP]`)

const maxWideRunes = 32

// compilePattern returns nil for the empty expression, with which a member ends such a subscription.
func compilePattern(expression string) (*pattern, error) {
	if expression == "" {
		return nil, nil
	}
	if len(wideRunes.FindAllStringIndex(expression, maxWideRunes+1)) > maxWideRunes {
		return nil, fmt.Errorf("it has more than %d characters or classes beyond ASCII, which no topic name has", maxWideRunes)
	}
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil, err
	}
	size := instructions(parsed)
	if size > maxInstructions {
		return nil, fmt.Errorf("it compiles to more than %d instructions", maxInstructions)
	}
	// Without anchors, because the client's text could quote what follows it.
	matcher, err := regexp.Compile(expression)
	if err != nil {
		return nil, err
	}
	matcher.Longest()
	return &pattern{matcher: matcher, bytes: size * instructionBytes}, nil
}

// matches reports whether the expression matches the whole name.
func (p *pattern) matches(topic string) bool {
	at := p.matcher.FindStringIndex(topic)
	return at != nil && at[0] == 0 && at[1] == len(topic)
}

func instructions(r *syntax.Regexp) int {
	n := 1 + len(r.Rune)
	for _, sub := range r.Sub {
		n += instructions(sub)
	}
	return n * max(1, r.Min, r.Max)
}
