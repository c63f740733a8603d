// Package reference generates the OpenAPI document from the request and response types, from recorded examples, and from the
// definitions in package protocol.
package reference

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

// Operation is one call, as the document describes it.
type Operation struct {
	Name, Summary string
	Write         bool
	Admin         bool         // concerns the cluster or its workers; consistency is its only read option
	Request       reflect.Type // structs with the tags of package wire
	Answer        reflect.Type
}

// Document returns the OpenAPI 3.1 document for the operations and pages, as JSON. examples is keyed by operation name.
func Document(operations []Operation, pages []Page, examples map[string]Example) []byte {
	components := wire.NewComponents()
	paths := object{}
	for _, o := range operations {
		paths[protocol.OperationPath+o.Name] = object{"post": o.describe(components, examples[o.Name])}
	}
	for i := range pages {
		paths[pages[i].Path] = pages[i].pathItem(components)
	}
	document := object{
		"openapi": "3.1.0",
		"info": object{"title": "cpnode", "version": strconv.Itoa(ops.FeatureLevel),
			"license": object{"name": "Apache-2.0", "identifier": "Apache-2.0"},
			"description": "Control plane of a diskless Kafka. Bodies are JSON or msgpack with the same keys; " +
				"integers are exact, of up to 64 bits. " +
				"The version is the highest feature level of this release."},
		"paths":    paths,
		"security": []object{{}, {"password": []string{}}, {"token": []string{}}, {"certificate": []string{}}},
		"components": object{"schemas": components.Schemas, "parameters": queryParameters(), "headers": responseHeaders(),
			"responses": errorResponses(components), "securitySchemes": object{
				"password": object{"type": "http", "scheme": "basic"},
				"token":    object{"type": "http", "scheme": "bearer"}, "certificate": object{"type": "mutualTLS"},
			}},
	}
	out, err := json.Marshal(document)
	if err != nil {
		panic(fmt.Sprintf("openapi: %v", err)) // plain maps, and schemas made from types
	}
	return out
}

// object is a JSON object of the document. encoding/json sorts its members by name, so the output is deterministic.
type object = map[string]any

func ref(kind, name string) object { return object{"$ref": "#/components/" + kind + "/" + name} }

// describe returns the OpenAPI operation object for o, and adds the schemas of its bodies to components.
func (o *Operation) describe(components *wire.Components, recorded Example) object {
	request := components.Request(o.Request)
	response := components.Answer(o.Answer)
	kind := "read"
	headers := []string{protocol.HeaderAppliedIndex, protocol.HeaderStaleness}
	options := []string{protocol.ParamConsistency, protocol.ParamMaxStaleness, protocol.ParamMinIndex}
	if o.Write {
		kind = "write"
		headers = []string{protocol.HeaderIndex}
		options = nil
	}
	if o.Admin {
		kind = "cluster"
		options = options[:min(1, len(options))]
	}
	responses := object{"200": object{"description": "Executed; individual items may still report errors.",
		"headers": headerRefs(headers...), "content": bodyContent(response, recorded.Response)}}
	addErrorResponses(responses)
	described := object{"operationId": o.Name, "summary": o.Summary, "tags": []string{kind},
		"requestBody": object{"required": true, "content": bodyContent(request, recorded.Request)}, "responses": responses}
	if len(options) > 0 {
		described["parameters"] = parameterRefs(options)
	}
	return described
}

func parameterRefs(names []string) []object {
	refs := make([]object, len(names))
	for i, name := range names {
		refs[i] = ref("parameters", name)
	}
	return refs
}

// bodyContent describes a body in both JSON and msgpack. Only JSON has an example.
func bodyContent(schema *wire.Schema, example json.RawMessage) object {
	return object{
		protocol.MediaTypes[wire.JSON]:    object{"schema": schema, "example": example},
		protocol.MediaTypes[wire.Msgpack]: object{"schema": schema},
	}
}

// queryParameters returns the OpenAPI descriptions of the parameters of reads and watches, by name.
func queryParameters() object {
	return object{
		protocol.ParamFromIndex: object{"name": protocol.ParamFromIndex, "in": "query",
			"description": "Return changes with an index above this one. If they are no longer retained, the response begins " +
				"with a reset and the current rows.",
			"schema": object{"type": "integer", "minimum": 0, "default": 0}},
		protocol.HeaderLastEventID: object{"name": protocol.HeaderLastEventID, "in": "header",
			"description": "The last event ID seen by a reconnecting client; takes precedence over " + protocol.ParamFromIndex + ".",
			"schema":      object{"type": "integer", "minimum": 0}},
		protocol.ParamConsistency: object{"name": protocol.ParamConsistency, "in": "query",
			"description": "stale reads the local state of the node, without contacting other nodes.",
			"schema": object{
				"type": "string", "enum": []string{protocol.Linearizable, protocol.Stale}, "default": protocol.Linearizable,
			}},
		protocol.ParamMaxStaleness: object{"name": protocol.ParamMaxStaleness, "in": "query",
			"description": "Makes a stale read wait, up to 5 s, until the state is no older than this many milliseconds.",
			"schema":      object{"type": "integer", "format": "int64", "minimum": 1, "maximum": int64(protocol.MaxStalenessMs)}},
		protocol.ParamMinIndex: object{"name": protocol.ParamMinIndex, "in": "query",
			"description": "Makes a stale read wait, up to 5 s, until the state has applied the entry at this index, such as a write's " +
				protocol.HeaderIndex + ".",
			"schema": object{"type": "integer", "minimum": 0}},
	}
}

// headerMeanings describes the response headers. All are integers, except the two that hold node ids.
var headerMeanings = map[string]string{
	protocol.HeaderLeader:       "ID of the leader, as known to the responding node.",
	protocol.HeaderNode:         "ID of the responding node.",
	protocol.HeaderFeatureLevel: "Feature level of the cluster.",
	protocol.HeaderIndex:        "Index of the write's last log entry; absent when nothing was proposed.",
	protocol.HeaderAppliedIndex: "Index of the state that was read.",
	protocol.HeaderStaleness:    "Maximum staleness of that state, in milliseconds; -1 if the node has had no contact with a leader.",
}

// responseHeaders returns the OpenAPI descriptions of the response headers, by name.
func responseHeaders() object {
	headers := object{}
	for name, meaning := range headerMeanings {
		kind := "integer"
		if name == protocol.HeaderLeader || name == protocol.HeaderNode {
			kind = "string"
		}
		headers[name] = object{"description": meaning, "schema": object{"type": kind}}
	}
	return headers
}

// headerRefs returns references to the given headers, and to those that every response has.
func headerRefs(more ...string) object {
	headers := object{}
	for _, name := range append(more, protocol.HeaderLeader, protocol.HeaderNode, protocol.HeaderFeatureLevel) {
		headers[name] = ref("headers", name)
	}
	return headers
}

// addErrorResponses adds a reference to the error response of each status in protocol.Errors.
func addErrorResponses(responses object) {
	for _, kind := range protocol.Errors {
		responses[strconv.Itoa(kind.Status)] = ref("responses", ResponseName(kind.Status))
	}
}

// ResponseName returns the name of the document's response component for an error status.
func ResponseName(status int) string { return "Error" + strconv.Itoa(status) }

// errorResponses returns a response component for each error status, which lists the codes that use that status.
func errorResponses(components *wire.Components) object {
	schema := components.Answer(protocol.ErrorType)
	byStatus := map[int][]string{}
	for code, kind := range protocol.Errors {
		byStatus[kind.Status] = append(byStatus[kind.Status], fmt.Sprintf("`%s`: %s", code, kind.Meaning))
	}
	responses := object{}
	for status, meanings := range byStatus {
		slices.Sort(meanings)
		responses[ResponseName(status)] = object{"description": strings.Join(meanings, " "), "headers": headerRefs(),
			"content": object{
				protocol.MediaTypes[wire.JSON]: object{"schema": schema}, protocol.MediaTypes[wire.Msgpack]: object{"schema": schema},
			}}
	}
	return responses
}
