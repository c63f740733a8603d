package auditlog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/base/safetext"
)

// The events that describe the log itself.
const (
	eventStart   = "start"
	eventStop    = "stop"
	eventDropped = "dropped"
)

const (
	// maxDetailsBytes is large enough for the maximum number of ACLs or topics that one request can change.
	maxDetailsBytes = 1 << 20
	// maxTextBytes bounds an error message, and the strings that are retained for a later summary line.
	maxTextBytes = 1 << 10
)

// line is the format of the log, which docs/audit-log.md describes. Fields may be added, but never changed.
type line struct {
	Time     string `json:"time"`
	Process  string `json:"process"`
	Event    string `json:"event"`
	User     string `json:"user,omitempty"`
	Address  string `json:"address,omitempty"`
	Port     string `json:"port,omitempty"`
	Method   string `json:"method,omitempty"`
	Action   string `json:"action,omitempty"`
	Resource string `json:"resource,omitempty"`
	Details  string `json:"details,omitempty"`
	Outcome  string `json:"outcome,omitempty"`
	Count    int    `json:"count,omitempty"`
}

// lineOf converts an event to a log line. Long fields are truncated, and credentials are removed from the outcome.
func lineOf(e *access.AuditEvent) line {
	return line{
		Event:    string(e.Kind),
		User:     cut(e.User, 2*maxTextBytes),
		Address:  e.Address,
		Port:     e.Port,
		Method:   e.Method,
		Action:   e.Action,
		Resource: cut(e.Resource, maxDetailsBytes),
		Details:  cut(e.Details, maxDetailsBytes),
		Outcome:  cut(safetext.WithoutCredentials(e.Outcome), maxTextBytes), // library errors may quote URLs with credentials
	}
}

// cut truncates text that is longer than most bytes, and appends "...".
func cut(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "..."
}

// encode returns the line with its newline.
func (l line) encode(process string, now time.Time) []byte {
	l.Time = now.UTC().Format("2006-01-02T15:04:05.000Z")
	l.Process = process
	text, _ := json.Marshal(l) // strings and numbers cannot fail
	return append(escapeUnprintable(text), '\n')
}

// escapeUnprintable escapes characters that are valid in a JSON string, but that a terminal would interpret or hide: DEL, the C1 controls,
// and bidirectional overrides.
func escapeUnprintable(text []byte) []byte {
	isUnprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	if !bytes.ContainsFunc(text, isUnprintable) {
		return text
	}
	var escaped []byte
	for _, r := range string(text) {
		if !isUnprintable(r) {
			escaped = append(escaped, string(r)...)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			escaped = fmt.Appendf(escaped, `\u%04x`, unit)
		}
	}
	return escaped
}
