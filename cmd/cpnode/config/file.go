package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/cpnode/cpnode/internal/base/textfile"
)

// setting is one key of a file.
type setting struct {
	key  Key
	text string
	line int
}

// parseFile reads a file of keys and plain values, which may be nested wherever a key has a dot:
//
//	node.id: a
//	raft:
//	  trailing.logs: 1000
//	peers: [a=127.0.0.1:7491, b=127.0.0.1:7492]
//
// Errors begin with the line.
func parseFile(data []byte) ([]setting, error) {
	root, err := onlyDocument(data)
	if (err != nil || root != nil && root.Kind != yaml.MappingNode) && looksLikeProperties(data) {
		return nil, errors.New("must be lines of `key: value`, not `key=value`; " + importHint)
	}
	if err != nil || root == nil {
		return nil, err
	}
	if root.Kind != yaml.MappingNode {
		return nil, errors.New("must be lines of `key: value`")
	}
	r := fileReader{byName: map[string]Key{}, lines: map[string]int{}}
	for _, k := range Keys {
		r.byName[k.Name] = k
		r.names = append(r.names, k.Name)
	}
	err = r.mapping("", root)
	return r.settings, err
}

// onlyDocument is the root of the one document that holds anything, nil for an empty file.
func onlyDocument(data []byte) (root *yaml.Node, err error) {
	data = textfile.Decode(data)
	documents := yaml.NewDecoder(strings.NewReader(string(data)))
	for {
		var doc yaml.Node
		switch err := documents.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, explainYAML(data, err)
		}
		switch found := doc.Content[0]; {
		case found.Tag == "!!null":
		case root != nil:
			return nil, fmt.Errorf("line %d: a second YAML document starts after `---`; put all keys in one", found.Line)
		default:
			root = found
		}
	}
}

// explainYAML names the usual causes of a syntax error: a tab, or what copying from a web page leaves behind.
func explainYAML(data []byte, err error) error {
	for i, line := range strings.Split(string(data), "\n") {
		if strings.Contains(line, ":\u00a0") || strings.HasPrefix(line, "\u00a0") {
			return fmt.Errorf("line %d: has a no-break space; replace it with a plain space", i+1)
		}
		if strings.HasPrefix(line, "```") {
			return fmt.Errorf("line %d: is a Markdown code fence; remove it", i+1)
		}
		if indent := line[:len(line)-len(strings.TrimLeft(line, " \t"))]; strings.Contains(indent, "\t") {
			return fmt.Errorf("line %d: starts with a tab; YAML allows only spaces for indentation", i+1)
		}
	}
	return err
}

type fileReader struct {
	byName   map[string]Key
	names    []string
	lines    map[string]int // of the keys so far
	settings []setting
}

// mapping takes the keys of a node, whose names begin with prefix.
func (r *fileReader) mapping(prefix string, node *yaml.Node) error {
	for i := 0; i+1 < len(node.Content); i += 2 {
		name, value := prefix+node.Content[i].Value, node.Content[i+1]
		line := node.Content[i].Line
		if value.Kind == yaml.AliasNode {
			value = value.Alias
		}
		k, known := r.byName[name]
		if value.Kind == yaml.MappingNode && r.holdsKeys(name+".") {
			if err := r.mapping(name+".", value); err != nil {
				return err
			}
			continue
		}
		if !known {
			return fmt.Errorf("line %d: %s: unknown key%s", line, name, unknownKeyHint(name, r.names))
		}
		text, ok := plainValue(k, value)
		switch {
		case r.lines[name] > 0:
			return fmt.Errorf("line %d: %s: is already set on line %d", line, name, r.lines[name])
		case !ok:
			return fmt.Errorf("line %d: %s: must have a single scalar value", line, name)
		}
		r.lines[name] = line
		r.settings = append(r.settings, setting{k, text, line})
	}
	return nil
}

func (r *fileReader) holdsKeys(prefix string) bool {
	return slices.ContainsFunc(r.names, func(name string) bool { return strings.HasPrefix(name, prefix) })
}

// plainValue is a value as a flag would have it. A list may be one in YAML, and its items id=value or id: value.
func plainValue(k Key, value *yaml.Node) (text string, ok bool) {
	if value.Kind == yaml.ScalarNode {
		return value.Value, value.Tag != "!!null"
	}
	if k.Type() != "list" {
		return "", false
	}
	items := []*yaml.Node{value}
	if value.Kind == yaml.SequenceNode {
		items = value.Content
	}
	var list []string
	for _, item := range items {
		switch item.Kind {
		case yaml.ScalarNode:
			list = append(list, item.Value)
		case yaml.MappingNode:
			for i := 0; i+1 < len(item.Content); i += 2 {
				entry := item.Content[i].Value + "="
				if of := cmp.Or(item.Content[i+1].Alias, item.Content[i+1]); of.Tag != "!!null" {
					entry += of.Value
				}
				list = append(list, entry)
			}
		default:
			return "", false
		}
	}
	return strings.Join(list, ","), true
}
