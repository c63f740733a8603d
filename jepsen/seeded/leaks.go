package main

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/cpnode/cpnode/test/framework/mutation"
)

// leakBugs are for the soak test.
var leakBugs = []mutation.Row{
	{"leak: the row of a transactional id never expires", "ops/transactions_expire.go",
		"return !t.Open() && t.UpdatedAt < before }", "return t.Open() && t.UpdatedAt < before }", soak("rows of transactions")},
	{"leak: the cleaner forgets merged objects without deleting them", "purger/file_cleaner.go",
		"range c.objects.Delete(bounded, keys) {",
		"range c.objects.Delete(bounded, func() (others []string) { for _, key := range keys {" +
			" for i := range key { if len(key) > i+8 && key[i:i+8] == `/merged/` { key += `-other`; break } };" +
			" others = append(others, key) }; return others }()) {",
		soak("objects in bucket/merged")},
	{"leak: the sweeper keeps looking for the files of dropped tables", "tables/sweeper.go",
		"\t\ts.checkedAt = checkedAt\n",
		"\t\tfor id, at := range s.checkedAt { if _, exists := checkedAt[id]; !exists {" +
			" if s.worker.Clock.Since(at) >= time.Hour { at = s.worker.Clock.Now();" +
			" _, _ = s.Store.Objects.Stat(ctx, `version-hint.text`) };" +
			" checkedAt[id] = at } }; s.checkedAt = checkedAt\n",
		soak("HEAD requests to bucket/cpnode-archive/tables,")},
}

// soak finds a leak with the soak test, which must name this resource.
type soak string

func (s soak) String() string { return "a resource does not level off: " + string(s) }

// Catch implements mutation.Catcher.
func (s soak) Catch(ctx context.Context, dir, overlay string) (caught bool, said string, err error) {
	binary := filepath.Join(dir, "soak.test")
	if err := mutation.Build(ctx, binary, "./jepsen/soak", "test", "-c", "-vet=off", "-tags", "long", "-overlay", overlay); err != nil {
		return false, "", err
	}
	out, err := exec.CommandContext(ctx, binary, "-test.run", "TestResourcesLevelOff").CombinedOutput()
	failed, err := mutation.Failed(ctx, err)
	return failed && strings.Contains(string(out), s.String()), string(out), err
}
