package console

import "strings"

// Matcher returns the test of a name against the text of a search, ignoring case. A name matches if it contains the text, or if it fits
// the text as a pattern in which * stands for any characters. api/ui/paging.js has the same rule for the lists that the browser searches.
func Matcher(text string) func(name string) bool {
	text = strings.ToLower(strings.TrimSpace(text))
	if text == "" {
		return func(string) bool { return true }
	}
	parts := strings.Split(text, "*")
	return func(name string) bool {
		name = strings.ToLower(name)
		return strings.Contains(name, text) || fitsPattern(name, parts)
	}
}

// fitsPattern reports whether name consists of the parts, in order, with any characters between them.
func fitsPattern(name string, parts []string) bool {
	rest, found := strings.CutPrefix(name, parts[0])
	if !found || len(parts) == 1 {
		return false
	}
	for _, part := range parts[1 : len(parts)-1] {
		if _, rest, found = strings.Cut(rest, part); !found {
			return false
		}
	}
	return strings.HasSuffix(rest, parts[len(parts)-1])
}

// Page returns up to limit of the rows for which matches is true, after skipping offset such rows. total counts all matching rows.
func Page[T any](rows []T, offset, limit int64, matches func(*T) bool) (page []T, total int64) {
	for i := range rows {
		if !matches(&rows[i]) {
			continue
		}
		if total >= offset && total-offset < limit {
			page = append(page, rows[i])
		}
		total++
	}
	return page, total
}
