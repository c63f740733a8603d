package replay

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/raftnode"
)

// maxLine is well above the largest request with its response.
const maxLine = 64 << 20

// lineReader reads the non-empty lines of a file.
type lineReader struct {
	file    string
	scanner *bufio.Scanner
	number  int
	line    []byte

	secretsHidden bool // in an entry that was read
}

func newLineReader(file string, in io.Reader) *lineReader {
	l := &lineReader{file: file, scanner: bufio.NewScanner(textfile.NewReader(in))}
	l.scanner.Buffer(make([]byte, 1<<20), maxLine)
	return l
}

// next reads a line into l.line.
func (l *lineReader) next() bool {
	for l.scanner.Scan() {
		l.number++
		if l.line = bytes.TrimSpace(l.scanner.Bytes()); len(l.line) > 0 {
			return true
		}
	}
	return false
}

// err is the error that ended next, or nil at the end of the file.
func (l *lineReader) err() error {
	if err := l.scanner.Err(); err != nil {
		return fmt.Errorf("%s: after line %d: %w", l.file, l.number, err)
	}
	return nil
}

// at adds the file name and line number to an error.
func (l *lineReader) at(err error) error { return fmt.Errorf("%s:%d: %w", l.file, l.number, err) }

// header parses the current line. The result is zero if the line is not the header of a dump.
func (l *lineReader) header() (h LogHeader, _ error) {
	err := json.Unmarshal(l.line, &h)
	switch {
	case err != nil && h.Dump != "":
		return h, l.at(fmt.Errorf("invalid dump header: %w", err))
	case err != nil && bytes.Contains(l.line, []byte("}\r{")):
		return h, l.at(errors.New("the lines end in a carriage return alone: save the file with LF or CRLF"))
	}
	return h, nil
}

// entry parses the current line, which must be the entry at index.
func (l *lineReader) entry(index uint64) (*raft.Log, error) {
	var e raftnode.LogEntry
	if err := json.Unmarshal(l.line, &e); err != nil {
		return nil, fmt.Errorf("not an entry of a dumped log: %w", err)
	}
	if e.Index != index {
		return nil, fmt.Errorf("found entry %d, expected %d", e.Index, index)
	}
	l.secretsHidden = l.secretsHidden || e.SecretsHidden
	return e.Entry()
}
