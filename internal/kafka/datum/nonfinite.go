package datum

import (
	"bytes"
	"encoding/json/jsontext"
	"iter"
	"slices"
)

// JSON has no NaN and no infinity, but Python's json.dumps writes them as bare words by default. A table reads such a word as null, which
// suits every column: pandas also writes NaN for a missing string, and a stored NaN would make every sum NaN.

var nonFiniteWords = [][]byte{[]byte("NaN"), []byte("Infinity"), []byte("-Infinity")}

// nonFiniteValues yields the start and end offsets of each NaN, Infinity and -Infinity that is the value of a member or an element.
func nonFiniteValues(text []byte) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		if !bytes.Contains(text, nonFiniteWords[0]) && !bytes.Contains(text, nonFiniteWords[1]) {
			return
		}
		isInString := false
		for i := 0; i < len(text); i++ {
			switch c := text[i]; {
			case c == '\\':
				i++
			case c == '"':
				isInString = !isInString
			case !isInString && (c == ':' || c == ',' || c == '['):
				if from, to := nonFiniteAt(text, i+1); from < to && !yield(from, to) {
					return
				}
			}
		}
	}
}

// nonFiniteAt returns the range of the non-finite value that follows an offset, after any white space. The range is empty if there is none.
func nonFiniteAt(text []byte, offset int) (from, to int) {
	const space = " \t\r\n"
	rest := bytes.TrimLeft(text[offset:], space)
	from = len(text) - len(rest)
	for _, word := range nonFiniteWords {
		if after, isWord := bytes.CutPrefix(rest, word); isWord && len(after) > 0 && bytes.ContainsAny(after[:1], space+",]}") {
			return from, from + len(word)
		}
	}
	return from, from
}

// NullNonFinite returns JSON text with null in place of each NaN and infinity. The argument is not modified.
func NullNonFinite(text []byte) []byte {
	var replaced []byte
	copied := 0
	for from, to := range nonFiniteValues(text) {
		replaced = append(append(replaced, text[copied:from]...), "null"...)
		copied = to
	}
	if replaced == nil {
		return text
	}
	return append(replaced, text[copied:]...)
}

// MaskNonFinite returns JSON text with a number of the same length in place of each NaN and infinity, so that a parser finds the offsets of
// the original values. The argument is not modified.
func MaskNonFinite(text []byte) []byte {
	var masked []byte
	for from, to := range nonFiniteValues(text) {
		if masked == nil {
			masked = slices.Clone(text)
		}
		copy(masked[from:to], "111111111")
	}
	if masked == nil {
		return text
	}
	return masked
}

// loseNonFinite is NullNonFinite, and also records a loss for each affected field.
func (a *Arena) loseNonFinite(text []byte) []byte {
	var d *jsontext.Decoder
	reported := 0
	for from, to := range nonFiniteValues(text) {
		if d == nil {
			d = newLenientDecoder(MaskNonFinite(text))
		}
		for d.InputOffset() < int64(to) {
			if _, err := d.ReadToken(); err != nil {
				return text // the caller's parser reports a syntax error
			}
		}
		a.Lose(pathOf(d), "is null in place of "+string(text[from:to])+", which JSON does not allow")
		reported++
		if reported == maxRepairsReported {
			break
		}
	}
	if d == nil {
		return text
	}
	return NullNonFinite(text)
}
