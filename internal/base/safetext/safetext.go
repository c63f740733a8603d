// Package safetext prepares text for terminals, logs and metric labels: it escapes what clients have chosen, and hides
// the credentials that operators have put into URLs.
package safetext

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Printable has Go's escapes in place of control characters, invisible ones, and bytes that are not UTF-8.
func Printable(text string) string {
	if isPrintable(text) {
		return text
	}
	var out strings.Builder
	for len(text) > 0 {
		_, size := utf8.DecodeRuneInString(text)
		if isPrintable(text[:size]) {
			out.WriteString(text[:size])
		} else {
			out.WriteString(strings.Trim(strconv.Quote(text[:size]), `"`))
		}
		text = text[size:]
	}
	return out.String()
}

// Name returns a printable name as it is, and any other one in Go's quotes. Unlike with Printable, no two names get the
// same result: two series with equal labels would fail a whole scrape.
func Name(name string) string {
	if isPrintable(name) && !strings.HasPrefix(name, `"`) {
		return name
	}
	return strconv.Quote(name)
}

func isPrintable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsGraphic(r) })
}
