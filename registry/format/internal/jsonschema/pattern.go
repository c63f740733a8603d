package jsonschema

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"

	library "github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	// maxPatternBytes bounds all different patterns of a schema together.
	maxPatternBytes = 64 << 10
	// maxInstructions bounds what they compile to, once counted repetitions are written out.
	maxInstructions = 500_000
)

// patterns is the compiler's engine of regular expressions. It is Go's, which never backtracks.
type patterns struct {
	meter        *meter
	stored       bool // no pattern is an error
	known        map[string]*pattern
	bytes        int
	instructions int
}

type pattern struct {
	text         string
	compiled     *regexp.Regexp // nil if it needs look-around or back-references
	instructions int
	meter        *meter
}

var unicodeEscape = regexp.MustCompile(`\\u([0-9a-fA-F]{4})`)

func (p *patterns) parse(text string) (library.Regexp, error) {
	if known := p.known[text]; known != nil {
		return known, nil
	}
	p.bytes += len(text)
	if p.bytes > maxPatternBytes {
		return nil, fmt.Errorf("the patterns of the schema have more than %d bytes", maxPatternBytes)
	}
	parsed := &pattern{text: text, meter: p.meter}
	if err := p.compile(parsed); err != nil && !unsupported(err) && !p.stored {
		return nil, err
	}
	if p.known == nil {
		p.known = map[string]*pattern{}
	}
	p.known[text] = parsed
	return parsed, nil
}

func (p *patterns) compile(parsed *pattern) error {
	text := unicodeEscape.ReplaceAllString(parsed.text, `\x{$1}`)
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return err
	}
	parsed.instructions = instructions(tree)
	p.instructions += parsed.instructions
	if p.instructions > maxInstructions {
		return errors.New("the patterns of the schema repeat too much: use minLength and maxLength")
	}
	parsed.compiled, err = regexp.Compile(text)
	return err
}

func instructions(tree *syntax.Regexp) int {
	n := 1
	if tree.Op == syntax.OpLiteral {
		n = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		n += instructions(sub)
	}
	return n * max(1, tree.Min, tree.Max)
}

// unsupported reports whether a pattern may be valid in ECMA 262, which the specification names, or in Java,
// though it is not in Go.
func unsupported(err error) bool {
	invalid, ok := errors.AsType[*syntax.Error](err)
	if !ok {
		return false
	}
	switch invalid.Code {
	case syntax.ErrInvalidPerlOp, syntax.ErrInvalidEscape, syntax.ErrInvalidNamedCapture, syntax.ErrInvalidRepeatSize,
		syntax.ErrInvalidRepeatOp, syntax.ErrInvalidCharRange:
		return true
	}
	return false
}

func (p *pattern) String() string { return p.text }

// MatchString is called while a record is validated. A pattern that Go cannot run is not enforced.
func (p *pattern) MatchString(s string) bool {
	p.meter.spend(p.cost(s))
	return p.matches(s)
}

func (p *pattern) matches(s string) bool { return p.compiled == nil || p.compiled.MatchString(s) }

// cost is the worst case of a match, in steps of a validation or a comparison.
func (p *pattern) cost(s string) int { return 1 + len(s)*p.instructions/256 }

// meter stops a validation that takes too long. The library cannot be cancelled, so it panics with errTooComplex.
type meter struct{ left int }

var errTooComplex = errors.New("the record takes too long to validate against this schema")

func (m *meter) spend(steps int) {
	m.left -= steps
	if m.left < 0 {
		panic(errTooComplex)
	}
}
