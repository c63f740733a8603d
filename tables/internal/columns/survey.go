package columns

import (
	"slices"
	"strings"
	"sync"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/connect"
)

// Whether a type holds a column's values exactly can depend on the values: a double holds the long 7, but not every long. A Survey reads
// such values before a widening begins.

// findings holds what a Survey has found in the columns of one Join.
type findings struct {
	isInexact bool // the Join's type would round or reject a value
	// isSeparate means that a row has values in two of the columns, so the columns hold different fields.
	isSeparate bool
	digits     int // the most digits before the point in any number
}

// Survey checks stored values against the types of some joins. Its methods may be called concurrently.
type Survey struct {
	// checks holds the primitive columns whose values may not fit, by id.
	checks map[int]*check
	// spelled holds the columns of the joins that have several spellings, by id.
	spelled map[int]*Join
	// leaves holds the ids of the primitive columns that must be read.
	leaves map[int]bool

	mu sync.Mutex // guards the findings of the joins
}

type check struct {
	join     *Join
	from, to *datum.Type
	cast     Cast
}

// NewSurvey returns a Survey for the given joins.
func NewSurvey(joins []*Join) *Survey {
	s := &Survey{checks: map[int]*check{}, spelled: map[int]*Join{}, leaves: map[int]bool{}}
	for _, j := range joins {
		hasSpellings := slices.ContainsFunc(j.Columns, func(c *Column) bool { return !c.hasName(j.Columns[0].Source) })
		for _, c := range j.Columns {
			s.addChecks(j, c, j.Type)
			if !hasSpellings {
				continue
			}
			s.spelled[c.ID] = j
			for _, leaf := range c.Leaves() {
				s.leaves[leaf.ID] = true
			}
		}
	}
	return s
}

// addChecks adds a check for each primitive column within c whose values may not fit the type to.
func (s *Survey) addChecks(j *Join, c *Column, to *datum.Type) {
	for _, child := range c.Children {
		if joined := fieldTypeOf(to, child.Source); joined != nil {
			s.addChecks(j, child, joined)
		}
	}
	if from := c.Type(); c.IsLeaf() && mayLose(from, to) {
		target := &Column{Source: c.Source, Kind: to.Kind, Precision: to.Precision, Scale: to.Scale}
		s.checks[c.ID] = &check{j, from, to, target.CastFrom(c.Source, from)}
		s.leaves[c.ID] = true
	}
}

// mayLose reports whether some value of a primitive type does not fit the joined type to.
func mayLose(from, to *datum.Type) bool {
	const doubleDigits = 15 // a double holds every number with this many digits
	switch {
	case upgrade(from, to) != nil:
		return false
	case to.Kind == datum.Double:
		return from.Kind == datum.Long || from.Precision > doubleDigits
	case to.Kind == datum.Decimal:
		return from.Kind == datum.Float || from.Kind == datum.Double || digitsBeforePoint(from) > digitsBeforePoint(to)
	}
	return from.Kind == datum.Binary && to.Kind == datum.String
}

// Select returns root reduced to the columns that must be read from a file, or nil. fitsDouble reports whether the file's statistics show
// that a double holds all values of a long column.
func (s *Survey) Select(root *Column, fitsDouble func(id int) bool) *Column {
	return root.Select(func(c *Column) bool {
		check := s.checks[c.ID]
		isKnown := check != nil && len(s.spelled) == 0 && c.Kind == datum.Long && check.to.Kind == datum.Double && fitsDouble(c.ID)
		return s.leaves[c.ID] && !isKnown
	})
}

// Observe checks a row that was read with the result of Select.
func (s *Survey) Observe(t *datum.Type, v *datum.Value) {
	var filled []*Join // the joins with several spellings for which v has a value
	for i := range v.Items {
		// The items of a list or a map repeat the type's fields.
		f, item := &t.Fields[i%len(t.Fields)], &v.Items[i]
		if !item.Present {
			continue
		}
		if j := s.spelled[f.ColumnID]; j != nil {
			if slices.Contains(filled, j) {
				s.record(j, findings{isSeparate: true})
			}
			filled = append(filled, j)
		}
		if check := s.checks[f.ColumnID]; check != nil {
			s.record(check.join, check.run(item))
		}
		s.Observe(f.Type, item)
	}
}

// run returns the findings for one value.
func (c *check) run(v *datum.Value) (found findings) {
	if c.from.Kind == datum.Long && c.to.Kind == datum.Double { // the common case needs no conversion to text
		found.isInexact = !FitsDouble(v.Int)
		return found
	}
	if c.cast != nil {
		var a datum.Arena
		c.cast(&a, v)
		found.isInexact = len(a.Losses) > 0
	}
	if c.from.Kind != datum.Binary {
		whole, _, _ := strings.Cut(strings.TrimLeft(datum.TextOf(c.from, v), "-0"), ".")
		found.digits = len(whole)
	}
	return found
}

func (s *Survey) record(j *Join, found findings) {
	if found == (findings{}) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	j.findings.isInexact = j.findings.isInexact || found.isInexact
	j.findings.isSeparate = j.findings.isSeparate || found.isSeparate
	j.findings.digits = max(j.findings.digits, found.digits)
}

// IsExact reports whether the join keeps every value that a Survey has read.
func (j *Join) IsExact() bool { return !j.findings.isInexact && !j.findings.isSeparate }

// scaleSteps are the scales of a decimal column that widens repeatedly. Without the steps, each further digit would cause a rewrite.
var scaleSteps = []int{9, connect.CappedScale}

// ChooseType sets the final Type of a result of JoinsSince, after a Survey has read all values of the join's columns. The type holds the
// values of the first column exactly, and bounds how often the column can widen: at most five times to another number, and then to text.
func (j *Join) ChooseType() {
	first, leaf := j.Columns[0].innermost(), innermostOf(j.Type)
	isFloating := first.Kind == datum.Float || first.Kind == datum.Double
	switch {
	// JSON text would put quotes around the stored strings, so that a filter on the column no longer finds them.
	case j.Columns[0].Kind == datum.String && j.Type.Kind == datum.JSON:
		*leaf = datum.Type{Kind: datum.String, Semantic: finalType}
	// The join is for ExactDecimal. The column stays a double permanently, so that no later integer causes another survey.
	case isFinalDecimal(leaf) && isFloating && j.findings.isInexact:
		*leaf = datum.Type{Kind: datum.Double, Semantic: finalType}
	case isFinalDecimal(leaf) && first.Kind == datum.Decimal: // the stored values may need other digits than ExactDecimal has
		*leaf = j.finalDecimal(leaf.Scale)
	case isFinalDecimal(leaf):
	case leaf.Kind == datum.Decimal:
		j.chooseDecimal(leaf)
	case !j.findings.isInexact || isFloating:
	case leaf.Kind == datum.Double:
		*leaf = j.finalDecimal(connect.CappedScale)
	case first.Kind == datum.Binary: // some stored bytes are not UTF-8, whereas bytes can hold any text
		*leaf = datum.Type{Kind: datum.Binary, Semantic: finalType}
	}
}

// chooseDecimal adjusts the narrowest decimal type for the join's columns.
func (j *Join) chooseDecimal(leaf *datum.Type) {
	digits := j.typeDigits()
	scale := leaf.Scale
	if hasWidened := len(j.Columns[0].Joins) > 0; hasWidened {
		step := slices.IndexFunc(scaleSteps, func(step int) bool { return step >= scale })
		if step < 0 {
			*leaf = j.finalDecimal(scale)
			return
		}
		// A step must not cost digits before the point: the Survey has read only the columns that the narrowest type may not hold.
		scale = max(scale, min(scaleSteps[step], datum.MaxPrecision-digits))
	}
	if digits+scale > datum.MaxPrecision {
		*leaf = j.finalDecimal(scale)
		return
	}
	leaf.Precision = digits + scale
	leaf.Scale = scale
}

// typeDigits returns the most digits before the point that the types of the join's columns allow.
func (j *Join) typeDigits() (digits int) {
	for _, c := range j.Columns {
		digits = max(digits, digitsBeforePoint(c.innermost().Type()))
	}
	return digits
}

// finalDecimal returns a decimal of 38 digits, with as much of the wanted scale as the values allow. Digits before the point come first,
// because a value with too many of them is null, whereas a longer fraction is only rounded.
func (j *Join) finalDecimal(wantedScale int) datum.Type {
	digits := max(j.findings.digits, min(j.typeDigits(), datum.MaxPrecision-connect.CappedScale))
	scale := max(j.Columns[0].innermost().Scale, min(wantedScale, datum.MaxPrecision-digits))
	return datum.Type{Kind: datum.Decimal, Precision: datum.MaxPrecision, Scale: scale, Semantic: finalType}
}
