package columns

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// PartitionField is the name of the day by which a table is partitioned.
const PartitionField = "_timestamp_day"

// reserved are the names of the metadata columns that engines add to a table.
var reserved = []string{
	PartitionField, "_file", "_pos", "_spec_id", "_partition", "_deleted", "_row_id", "_last_updated_sequence_number",
	"_change_type", "_change_ordinal", "_commit_snapshot_id",
	"__filename", "__fragment_index", "__batch_index", "__last_in_fragment", // of Arrow, through which PyIceberg reads
}

// freeName returns the name of a new child. It has underscores for all but letters and digits, and gets the suffix _2, _3 and so on if
// another has that name in any case.
func (c *Column) freeName(field string) string {
	const maxRunes = 128
	runes := []rune(field)
	runes = runes[:min(len(runes), maxRunes)]
	for i, r := range runes {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			runes[i] = '_'
		}
	}
	base := string(runes)
	if base == "" {
		base = "_"
	}
	taken := map[string]bool{}
	for _, child := range c.Children {
		taken[strings.ToLower(child.Name)] = true
	}
	name := base
	for suffix := 2; taken[strings.ToLower(name)] || (c.isRoot() && slices.Contains(reserved, strings.ToLower(name))); suffix++ {
		name = base + "_" + strconv.Itoa(suffix)
	}
	return name
}
