package ops_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// traceLine is one recorded operation with its right answer.
type traceLine struct {
	Op       string          `json:"op"`
	NowMs    int64           `json:"now_ms"`
	Request  json.RawMessage `json:"request"`
	Response json.RawMessage `json:"response"`
	Error    struct {
		Code ops.Code `json:"code"`
	} `json:"error"`
}

func readTrace(t testing.TB, path string) []traceLine {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	var lines []traceLine
	for text := range bytes.SplitSeq(bytes.TrimSpace(data), []byte("\n")) {
		var line traceLine
		require.NoError(t, json.Unmarshal(text, &line))
		lines = append(lines, line)
	}
	return lines
}

func TestGoldenTraces(t *testing.T) {
	for name, settings := range map[string]ops.Settings{"whole": ops.DefaultSettings(), "split": rows(1)} {
		if name == "split" && testing.Short() {
			continue // an entry for each row takes the larger part of the time
		}
		for level, patterns := range map[uint64][]string{ops.TiersLevel - 1: {"*"}, ops.TiersLevel: {"level-3/*", "datapath-*"}, ops.GroupsLevel: {"level-3/*", "level-4/*", "datapath-*"}, ops.UndeleteLevel: {"level-5/*"}, ops.InlineLevel: {"level-5/*", "level-6/*"},
			ops.RetentionLevel: {"level-3/maintenance-*", "level-6/*", "level-7/*"}, ops.MigrationLevel: {"level-8/*"},
			ops.TablesLevel: {"level-9/*"}, ops.TableRewritesLevel: {"level-10/*"}} {
			for _, pattern := range patterns {
				files, err := filepath.Glob("../test/testdata/golden/" + pattern + ".jsonl")
				require.NoError(t, err)
				require.NotEmpty(t, files)
				for _, file := range files {
					t.Run(fmt.Sprintf("%s/level %d/%s", name, level, filepath.Base(file)), func(t *testing.T) { replayGolden(t, file, settings, level) })
				}
			}
		}
	}
}

func replayGolden(t *testing.T, file string, settings ops.Settings, level uint64) {
	settings.InlineBytes = ops.DefaultInlineBytes
	n := newNode(t, settings)
	n.level(level)
	for i, line := range readTrace(t, file) {
		answer, code := n.do(line.Op, line.NowMs, line.Request)
		require.Equal(t, line.Error.Code, code, "line %d: %s %s", i+1, line.Op, line.Request)
		if code == "" {
			require.Equal(t, withoutMessage(t, line.Response), withoutMessage(t, answer), "line %d: %s %s", i+1, line.Op, line.Request)
		}
	}
}
