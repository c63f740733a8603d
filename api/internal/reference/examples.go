package reference

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// Example is the recorded request and response of one operation.
type Example struct {
	Op       string          `json:"op"`
	Request  json.RawMessage `json:"request"`
	Response json.RawMessage `json:"response"`
}

// Examples parses traces in the format of `cpnode replay`, and returns the first example of each operation, by name. It
// panics if a line is not valid JSON.
func Examples(traces ...[]byte) map[string]Example {
	byName := map[string]Example{}
	for _, trace := range traces {
		for line := range bytes.Lines(trace) {
			var e Example
			if err := json.Unmarshal(line, &e); err != nil {
				panic(fmt.Sprintf("openapi: examples: %v", err))
			}
			if _, seen := byName[e.Op]; !seen {
				byName[e.Op] = e
			}
		}
	}
	return byName
}
