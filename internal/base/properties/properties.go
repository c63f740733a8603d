// Package properties reads Java properties files, such as Kafka's server.properties and client.properties.
//
// The syntax is that of java.util.Properties. A file is UTF-8, UTF-16 with a byte order mark, or otherwise ISO-8859-1, as in Java.
// Errors name a line and never quote it, since these files hold passwords.
package properties

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/cpnode/cpnode/internal/base/textfile"
)

// maxBytes bounds a file.
const maxBytes = 4 << 20

// blanks are what Java takes for white space in a line.
const blanks = " \t\f"

// Property is a key with its value, and the line on which it begins.
type Property struct {
	Key, Value string
	Line       int
}

// File has each key once, in the order of the lines. Of a repeated key, the last one counts.
type File []Property

// Lookup is a key's value without the white space around it, as Kafka takes it.
func (f File) Lookup(key string) (value string, ok bool) {
	i := slices.IndexFunc(f, func(p Property) bool { return p.Key == key })
	if i < 0 {
		return "", false
	}
	return strings.TrimSpace(f[i].Value), true
}

// Get is the first of the keys' values that is not empty.
func (f File) Get(keys ...string) string {
	for _, key := range keys {
		if value, _ := f.Lookup(key); value != "" {
			return value
		}
	}
	return ""
}

// List is the items of a value with commas.
func List(value string) (items []string) {
	for item := range strings.SplitSeq(value, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// ReadFile parses the file at path. Errors name it.
func ReadFile(path string) (File, error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer in.Close() //nolint:errcheck // it was only read
	data, err := io.ReadAll(io.LimitReader(in, maxBytes+1))
	if err != nil {
		return nil, err
	}
	f, err := Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// Parse reads the contents of a file.
func Parse(data []byte) (File, error) {
	if len(data) > maxBytes {
		return nil, errors.New("is larger than 4 MiB, so it is not a properties file")
	}
	text, err := decode(data)
	if err != nil {
		return nil, err
	}
	lines := textfile.Lines(text)
	var all File
	last := map[string]int{}
	for i := 0; i < len(lines); i++ {
		line := strings.TrimLeft(lines[i], blanks+"\ufeff") // files that were concatenated have marks within
		if line == "" || line == `\` || line[0] == '#' || line[0] == '!' {
			continue
		}
		p := Property{Line: i + 1}
		line, more := joined(line, lines[i+1:])
		i += more
		if p.Key, p.Value, err = split(line); err != nil {
			return nil, fmt.Errorf("line %d: %w", p.Line, err)
		}
		all, last[p.Key] = append(all, p), p.Line
	}
	return slices.DeleteFunc(all, func(p Property) bool { return last[p.Key] != p.Line }), nil
}

// decode returns the text of a file as UTF-8.
func decode(data []byte) (_ string, err error) {
	if data = textfile.Decode(data); !utf8.Valid(data) {
		data, err = charmap.ISO8859_1.NewDecoder().Bytes(data)
	}
	if err != nil || slices.Contains(data, 0) {
		return "", errors.New("is not text in UTF-8, UTF-16 with a byte order mark, or ISO-8859-1")
	}
	return strings.TrimSuffix(string(data), "\x1a"), nil // with which DOS tools end a file
}

// joined is a line with those that continue it, and their number.
func joined(line string, following []string) (whole string, used int) {
	var b strings.Builder
	for (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 {
		b.WriteString(line[:len(line)-1])
		if used == len(following) {
			return b.String(), used
		}
		line = strings.TrimLeft(following[used], blanks)
		used++
	}
	return b.String() + line, used
}

// split ends the key at the first =, : or blank that is not escaped.
func split(line string) (key, value string, err error) {
	end := 0
	for end < len(line) && !strings.ContainsRune("=:"+blanks, rune(line[end])) {
		if line[end] == '\\' {
			end++
		}
		end++
	}
	value = strings.TrimLeft(line[end:], blanks)
	if value != "" && (value[0] == '=' || value[0] == ':') {
		value = strings.TrimLeft(value[1:], blanks)
	}
	if key, err = unescape(line[:end]); err != nil {
		return "", "", err
	}
	value, err = unescape(value)
	return key, value, err
}

var escapes = map[uint16]uint16{'t': '\t', 'n': '\n', 'r': '\r', 'f': '\f'}

// unescape works in UTF-16, in which two \u escapes may be one character. No text ends in half an escape: see joined.
func unescape(text string) (string, error) {
	in := utf16.Encode([]rune(text))
	out := make([]uint16, 0, len(in))
	for i := 0; i < len(in); i++ {
		unit := in[i]
		if unit == '\\' {
			i++
			if unit = in[i]; unit == 'u' {
				digits := string(utf16.Decode(in[i+1 : min(i+5, len(in))]))
				n, err := strconv.ParseUint(digits, 16, 16)
				if err != nil || len(digits) != 4 {
					return "", errors.New(`\u is not followed by four hex digits; write a backslash as \\`)
				}
				unit, i = uint16(n), i+4
			} else if control, ok := escapes[unit]; ok {
				unit = control
			}
		}
		out = append(out, unit)
	}
	return string(utf16.Decode(out)), nil
}
