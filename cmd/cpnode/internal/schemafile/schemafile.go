// Package schemafile reads a schema from a file, however an editor or a shell saved it.
package schemafile

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/registry/format"
)

// maxBytes leaves room for UTF-16. The registry applies the exact limit.
const maxBytes = 4 * format.MaxBytes

// Read returns the text of a file, or of stdin if path is -, as UTF-8 with line feeds.
func Read(path string, stdin io.Reader) (string, error) {
	from := stdin
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer file.Close() //nolint:errcheck // it is only read
		from = file
	}
	text, err := read(from)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

func read(from io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(from, maxBytes+1))
	if err != nil {
		return "", err
	}
	if len(data) > maxBytes {
		return "", fmt.Errorf("is larger than a schema may be, %d bytes", format.MaxBytes)
	}
	lines := textfile.Lines(string(textfile.Decode(data)))
	text := strings.Join(lines, "\n")
	if textfile.Value(text) == "" {
		return "", textfile.ErrEmpty
	}
	for i, line := range lines {
		if !utf8.ValidString(line) {
			return "", fmt.Errorf("line %d: is not UTF-8: save the file as UTF-8", i+1)
		}
	}
	return text, nil
}

var (
	startsAsJSON = regexp.MustCompile(`^\s*[{["]`)
	// These serve where the JSON is broken, so that the registry can say where.
	avroType       = regexp.MustCompile(`"type"\s*:\s*"(record|enum|fixed|map|int|long|float|double|bytes)"`)
	jsonSchemaType = regexp.MustCompile(`"type"\s*:\s*"(object|integer|number)"|"(\$schema|\$ref|properties|oneOf|anyOf|allOf)"\s*:`)
)

// TypeOf tells the format from the extension, or else from the text. It reports false if that fits two formats.
func TypeOf(path, text string) (sr.SchemaType, bool) {
	extension := strings.ToLower(filepath.Ext(path))
	switch {
	case extension == ".avsc" || extension == ".avro":
		return sr.TypeAvro, true
	case extension == ".proto" || extension != ".json" && !startsAsJSON.MatchString(text):
		return sr.TypeProtobuf, true
	case json.Valid([]byte(text)) && !strings.HasPrefix(strings.TrimSpace(text), "{"): // a name or a union
		return sr.TypeAvro, true
	}
	avro, jsonSchema := avroType.MatchString(text), jsonSchemaType.MatchString(text)
	if avro {
		return sr.TypeAvro, !jsonSchema
	}
	return sr.TypeJSON, jsonSchema
}
