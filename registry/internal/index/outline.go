package index

import "strings"

const protobuf = "PROTOBUF"

// sketchOf returns a hash that the spellings of a schema share.
func sketchOf(typ, text string) uint64 {
	if typ == protobuf {
		if names := outline(text); names != "" {
			return sketch(names)
		}
	}
	return sketch(text)
}

// outline returns the package of a .proto text and the names that it declares. Texts are stored as they were written, and
// their types, options and the entries of their maps have many spellings.
func outline(text string) string {
	var names strings.Builder
	var first, previous string // of the statement
	for text != "" {
		next := text[:tokenLength(text)]
		text = text[len(next):]
		switch {
		case next[0] <= ' ' || next[0] == '/':
			continue
		case next == ";" || next == "{" || next == "}":
			first, next = "", ""
		case next == "[":
			text = afterBrackets(text)
		case first == "":
			first = next
		case first == "package", (previous == "message" || previous == "enum") && previous == first && !strings.HasSuffix(next, "Entry"):
			names.WriteString(next + " ")
		case next == "=" && first != "option" && first != "syntax" && previous != "key" && previous != "value":
			names.WriteString(previous + " ")
		}
		previous = next
	}
	return names.String()
}

// afterBrackets returns what follows the square bracket that closes an open one.
func afterBrackets(text string) string {
	for depth := 1; depth > 0 && text != ""; text = text[tokenLength(text):] {
		switch text[0] {
		case '[':
			depth++
		case ']':
			depth--
		}
	}
	return text
}

// tokenLength returns the length of the name, string, line comment or other byte that begins text.
func tokenLength(text string) int {
	inName := func(c byte) bool { return inWord[c] || c == '_' }
	end := 1
	switch c := text[0]; {
	case inName(c):
		for end < len(text) && inName(text[end]) {
			end++
		}
	case c == '"' || c == '\'':
		for ; end < len(text) && text[end] != c; end++ {
			if text[end] == '\\' {
				end++
			}
		}
		end++
	case strings.HasPrefix(text, "//"):
		line, _, _ := strings.Cut(text, "\n")
		end = len(line)
	}
	return min(end, len(text))
}
