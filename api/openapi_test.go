package api

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/internal/reference"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

const documentURL = "cpnode://openapi.json"

// answerValidator holds answers against the document's schemas for them.
func answerValidator(t *testing.T) func(operation string, r reply) {
	t.Helper()
	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(OpenAPI()))
	require.NoError(t, err)
	compiler := jsonschema.NewCompiler()
	require.NoError(t, compiler.AddResource(documentURL, document))
	compiled := map[string]*jsonschema.Schema{}
	return func(operation string, r reply) {
		t.Helper()
		at := protocol.OperationPath + operation + "/post/responses/200"
		if r.status != http.StatusOK {
			at = "/components/responses/" + reference.ResponseName(r.status)
		}
		schema, ok := compiled[at]
		if !ok {
			schema, err = compiler.Compile(documentURL + "#" + pointer(at) + "/content/application~1json/schema")
			require.NoError(t, err)
			compiled[at] = schema
		}
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(r.body))
		require.NoError(t, err)
		require.NoError(t, schema.Validate(value), "%s: %s", operation, r.body)
	}
}

// pointer is the JSON pointer to what is described at a path of the document.
func pointer(at string) string {
	if path, rest, isOperation := strings.Cut(at, "/post"); isOperation {
		return "/paths/" + strings.ReplaceAll(path, "/", "~1") + "/post" + rest
	}
	return at
}

// described is the part of the document that the tests look at.
type described struct {
	Paths map[string]map[string]struct {
		Parameters  []map[string]string
		RequestBody struct {
			Content map[string]struct{ Example json.RawMessage }
		}
		Responses map[string]json.RawMessage
	}
}

func TestDocumentDescribesTheRoutes(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		var d described
		require.NoError(t, json.Unmarshal(OpenAPI(), &d))
		s := NewServer(single(t, nil).embedded, ServerConfig{Gatherer: prometheus.NewRegistry()})
		maps.DeleteFunc(s.routes, func(path string, _ route) bool { return strings.HasPrefix(path, consolePath) }) // private to the web UI
		for path, route := range s.routes {
			for _, method := range route.methods {
				if method != http.MethodHead {
					require.Contains(t, d.Paths[path], strings.ToLower(method), path)
				}
			}
		}
		require.Len(t, d.Paths, len(s.routes))
	})
}

func TestDocumentDescribesTheErrors(t *testing.T) {
	t.Parallel()
	var d described
	require.NoError(t, json.Unmarshal(OpenAPI(), &d))
	for path, methods := range d.Paths {
		refusable, isOperation := methods["post"]
		if path == protocol.BackupPath || path == protocol.WatchPath {
			refusable = methods["get"]
		} else if !isOperation {
			continue
		}
		for code := range protocol.Errors {
			require.JSONEq(t, `{"$ref": "#/components/responses/`+reference.ResponseName(Status(code))+`"}`,
				string(refusable.Responses[strconv.Itoa(Status(code))]), "%s %s", path, code)
		}
	}
}

func TestEveryOperationHasAnExample(t *testing.T) {
	t.Parallel()
	var d described
	require.NoError(t, json.Unmarshal(OpenAPI(), &d))
	for _, v := range allVerbs() {
		post := d.Paths[protocol.OperationPath+v.name]["post"]
		example := post.RequestBody.Content["application/json"].Example
		require.NoError(t, wire.Decode(wire.JSON, example, v.newRequest(), wire.Limits{}), "%s: %s", v.name, example)
		require.Equal(t, !v.write, slices.ContainsFunc(post.Parameters, func(p map[string]string) bool {
			return p["$ref"] == "#/components/parameters/"+protocol.ParamConsistency
		}), v.name)
	}
}
