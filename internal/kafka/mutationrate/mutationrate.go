// Package mutationrate converts Kafka's quota controller_mutation_rate between a number and the decimal string that the control plane
// stores. The rate counts partitions created or deleted per second, and is often below 1.
//
// The control plane calls these functions when it applies log entries, so a change of their results needs a feature level.
package mutationrate

import "strconv"

const (
	// Remove is the value with which a request removes the limit.
	Remove = "-1"
	// Rule describes the valid rates.
	Rule = "a number from 0.000001 to 1e19"

	lowest  = 1e-6
	highest = 1e19
)

// Parse returns the rate in text, or 0 if text is not a valid rate.
func Parse(text string) float64 {
	rate, err := strconv.ParseFloat(text, 64)
	if err != nil || !isValid(rate) {
		return 0
	}
	return rate
}

// Format returns the shortest decimal form of a rate, or "" if the rate is not valid.
func Format(rate float64) string {
	if !isValid(rate) {
		return ""
	}
	return strconv.FormatFloat(rate, 'f', -1, 64)
}

func isValid(rate float64) bool { return rate >= lowest && rate <= highest }
