package output

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPrinterEscapesWhatTerminalsActOn(t *testing.T) {
	const text, shown = "é 日本\\\"\x1b[2J\n\t\u009b\u202e\xff", `é 日本\"\x1b[2J\n\t\u009b\u202e\xff`
	var out strings.Builder
	p := Printer{Out: &out}
	p.Line(text)
	p.Linef("%-3d|%s\n%[2]s", 7, text)
	p.Row(text, 1)
	p.Table()
	require.NoError(t, p.Err)
	require.Equal(t, shown+"\n7  |"+shown+"\n"+shown+"\n\n"+shown+"  1\n", out.String())
}

// writeCounter counts the calls of Write, each of which is a system call in a command.
type writeCounter int

func (c *writeCounter) Write(p []byte) (int, error) {
	*c++
	return len(p), nil
}

func TestTableIsWrittenInFewCalls(t *testing.T) {
	var writes writeCounter
	p := Printer{Out: &writes}
	for i := range 100 {
		p.Row("name", i)
	}
	p.Table("NAME", "NUMBER")
	require.NoError(t, p.Err)
	require.EqualValues(t, 1, writes)
}
