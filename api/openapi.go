package api

import (
	_ "embed"
	"reflect"
	"sync"

	"github.com/cpnode/cpnode/api/internal/reference"
)

// examplesTrace is a trace, as cpnode replay takes it; the first line of an
// operation is its example.
//
//go:embed examples.jsonl
var examplesTrace []byte

// clusterExamples are of the verbs about the cluster, whose answers no trace can
// repeat.
//
//go:embed cluster_examples.jsonl
var clusterExamples []byte

func readExamples() map[string]reference.Example {
	return reference.Examples(examplesTrace, clusterExamples)
}

var openAPIDocument struct {
	once sync.Once
	json []byte
}

// OpenAPI returns the OpenAPI 3.1 document of every operation and page, in JSON. It is built from the table of verbs, the Go types of
// requests and responses, and recorded examples. The bytes are shared, and must not be modified.
func OpenAPI() []byte {
	openAPIDocument.once.Do(func() {
		var operations []reference.Operation
		for _, v := range allVerbs() {
			operations = append(operations, reference.Operation{Name: v.name, Summary: v.summary, Write: v.write, Admin: v.admin,
				Request: reflect.TypeOf(v.newRequest()).Elem(), Answer: reflect.TypeOf(v.newResponse()).Elem()})
		}
		var described []reference.Page
		for _, p := range pages() {
			described = append(described, p.Page)
		}
		openAPIDocument.json = reference.Document(operations, described, readExamples())
	})
	return openAPIDocument.json
}
