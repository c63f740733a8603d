package protobuf

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// weakImports returns the paths that the text imports with "import weak". Confluent's parser drops those lines, and the
// canonical text has them as plain imports.
func (s *Schema) weakImports() (paths []string) {
	if !strings.Contains(s.text, "weak") {
		return nil
	}
	written, err := readSource(rootPath, s.text)
	if err != nil || written.parsed == nil {
		return nil
	}
	for _, i := range written.file.WeakDependency {
		paths = append(paths, written.file.Dependency[i])
	}
	return paths
}

// needs reports whether a field has a type that only these imports may provide. Java's client finds none through a weak one.
func (s *Schema) needs(paths []string) (needed bool) {
	provided := map[string]bool{rootPath: true}
	for i := range s.file.Imports().Len() {
		path := s.file.Imports().Get(i).Path()
		provided[path] = !slices.Contains(paths, path)
	}
	lacks := func(d protoreflect.Descriptor) bool { return d != nil && !provided[d.ParentFile().Path()] }
	eachType(s.file, func(d protoreflect.Descriptor) {
		if m, ok := d.(message); ok {
			for i := range m.Fields().Len() {
				needed = needed || lacks(m.Fields().Get(i).Message()) || lacks(m.Fields().Get(i).Enum())
			}
		}
	})
	return needed
}
