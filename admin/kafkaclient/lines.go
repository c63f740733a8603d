package kafkaclient

import (
	"bufio"
	"bytes"
)

// lineSplitter ends lines at LF or CRLF. A lone CR may be part of a value, so it ends lines only in an input that has
// no LF at all, or none within the longest line: that is how some spreadsheets on macOS save text.
type lineSplitter struct {
	sawLF, endsInCR bool
}

// split is a bufio.SplitFunc.
func (s *lineSplitter) split(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if !s.sawLF && !s.endsInCR {
		s.sawLF = bytes.IndexByte(data, '\n') >= 0
		s.endsInCR = !s.sawLF && (atEOF || len(data) >= maxRecordBytes)
	}
	if !s.endsInCR {
		return bufio.ScanLines(data, atEOF)
	}
	switch i := bytes.IndexAny(data, "\r\n"); {
	case i < 0 || data[i] == '\n' || i == len(data)-1 || data[i+1] == '\n':
		return bufio.ScanLines(data, atEOF)
	default:
		return i + 1, data[:i], nil
	}
}
