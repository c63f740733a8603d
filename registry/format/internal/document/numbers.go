package document

import (
	"strconv"
	"strings"
)

// Respelled returns a copy of v in which spell has rewritten every number.
func (v *Value) Respelled(spell func(string) string) *Value {
	respelled := *v
	if v.Kind == Number {
		respelled.Text = spell(v.Text)
	}
	respelled.Children = make([]*Value, len(v.Children))
	for i, child := range v.Children {
		respelled.Children[i] = child.Respelled(spell)
	}
	return &respelled
}

// ExactNumber returns the one spelling of all JSON numbers with the same value: 1500, 1.50E3 and 15e2 become 15e2.
func ExactNumber(text string) string {
	mantissa, power, _ := strings.Cut(strings.ToLower(text), "e")
	exponent, _ := strconv.Atoi(power) // it is 0 if there is none
	unsigned := strings.TrimPrefix(mantissa, "-")
	whole, fraction, _ := strings.Cut(unsigned, ".")
	digits := strings.TrimLeft(whole+fraction, "0")
	significant := strings.TrimRight(digits, "0")
	if significant == "" {
		return "0"
	}
	exponent += len(digits) - len(significant) - len(fraction)
	return strings.TrimSuffix(mantissa, unsigned) + significant + "e" + strconv.Itoa(exponent)
}
