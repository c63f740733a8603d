// The validator takes minutes to compile, so only make test-all and the gate build this test.
//go:build long

// Package openapi holds the description of the HTTP API against the OpenAPI specification.
package openapi

import (
	"testing"

	"github.com/pb33f/libopenapi"
	validator "github.com/pb33f/libopenapi-validator"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
)

func TestDocumentIsOpenAPI31(t *testing.T) {
	t.Parallel()
	document, err := libopenapi.NewDocument(api.OpenAPI())
	require.NoError(t, err)
	require.Equal(t, "3.1.0", document.GetVersion())
	_, err = document.BuildV3Model()
	require.NoError(t, err, "references resolve")
	v, errs := validator.NewValidator(document)
	require.Empty(t, errs)
	valid, problems := v.ValidateDocument()
	for _, p := range problems {
		t.Errorf("%s: %s %v", p.Message, p.Reason, p.SchemaValidationErrors)
	}
	require.True(t, valid)
}
