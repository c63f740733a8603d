//go:build fuzz

package api

import "testing"

// answerValidator is left out of builds for fuzz targets, which do not ask it.
func answerValidator(t *testing.T) func(operation string, r reply) {
	t.Skip("the fuzz build tag leaves out the OpenAPI response validator")
	return nil
}
