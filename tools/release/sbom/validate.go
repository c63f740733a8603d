package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	schemaModule = "github.com/CycloneDX/cyclonedx-go"
	schemaBase   = "http://cyclonedx.org/schema/"
	bomSchema    = "bom-1.6.schema.json"
)

// schemaLoader reads the published schemas from the copies in CycloneDX's own module, so that a release needs no network.
type schemaLoader struct{ dir string }

func (l schemaLoader) Load(url string) (any, error) {
	name := strings.TrimPrefix(url, schemaBase)
	if name == "jsf-0.82.schema.json" {
		name = "jsf-0.82.schemax.json" // as the module spells it
	}
	text, err := os.ReadFile(filepath.Join(l.dir, name))
	if err != nil {
		return nil, err
	}
	return jsonschema.UnmarshalJSON(bytes.NewReader(text))
}

func validateBOM(bom []byte, tools string) error {
	list := exec.Command("go", "list", "-C", tools, "-m", "-f", "{{.Dir}}", schemaModule)
	list.Stderr = os.Stderr
	dir, err := list.Output()
	if err != nil {
		return fmt.Errorf("find CycloneDX's schema: %w", err)
	}
	compiler := jsonschema.NewCompiler()
	compiler.UseLoader(schemaLoader{filepath.Join(strings.TrimSpace(string(dir)), "schema")})
	compiler.AssertFormat()
	schema, err := compiler.Compile(schemaBase + bomSchema)
	if err != nil {
		return err
	}
	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(bom))
	if err != nil {
		return err
	}
	return schema.Validate(document)
}
