package config

import "strings"

// nameList is names with commas between them.
type nameList struct{ to *[]string }

func (l nameList) Set(text string) error {
	*l.to = nil
	for name := range strings.SplitSeq(text, ",") {
		if name = strings.TrimSpace(name); name != "" {
			*l.to = append(*l.to, name)
		}
	}
	return nil
}

func (l nameList) String() string  { return strings.Join(*l.to, ",") }
func (l nameList) Type() string    { return "list" }
func (l nameList) Allowed() string { return "name,..." }
