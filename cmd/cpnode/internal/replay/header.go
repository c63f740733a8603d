package replay

import "github.com/cpnode/cpnode/raftnode"

// DumpFormat is the version of the dump format.
const DumpFormat = 1

// The values of Header.Dump.
const (
	DumpOfLog   = "log"
	DumpOfState = "state"
)

// Header is the part of the first line that all dumps share.
type Header struct {
	Dump    string `json:"dump,omitempty"`
	Format  int    `json:"format,omitempty"`
	Release string `json:"release,omitempty"`
}

// LogHeader is the first line of a dumped log.
type LogHeader struct {
	Header
	raftnode.LogDump
}
