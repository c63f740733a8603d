// Package manual_test checks the links of all pages. The script run, beside it, runs the manual's commands.
package manual_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const root = "../../.."

var (
	codeBlock   = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)|<img src="([^"]+)"`)
	heading     = regexp.MustCompile(`(?m)^#+ (.+)$`)
	punctuation = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// prose is a page without its blocks of code.
func prose(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return codeBlock.ReplaceAllString(string(text), "")
}

// anchors are those that GitHub makes of a page's headings.
func anchors(t *testing.T, path string) (all []string) {
	for _, match := range heading.FindAllStringSubmatch(prose(t, path), -1) {
		words := punctuation.ReplaceAllString(strings.ToLower(match[1]), "")
		all = append(all, strings.ReplaceAll(words, " ", "-"))
	}
	return all
}

func pages(t *testing.T) (all []string) {
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && notOurs[entry.Name()]:
			return filepath.SkipDir
		case strings.HasSuffix(path, ".md"):
			all = append(all, path)
		}
		return nil
	})
	require.NoError(t, err)
	return all
}

var notOurs = map[string]bool{".git": true, "bin": true, "dist": true, "node_modules": true}

func TestLinksLeadSomewhere(t *testing.T) {
	checked := 0
	for _, page := range pages(t) {
		for _, match := range link.FindAllStringSubmatch(prose(t, page), -1) {
			target := match[1] + match[2]
			if strings.Contains(target, "://") {
				continue
			}
			checked++
			file, anchor, _ := strings.Cut(target, "#")
			path := page
			if file != "" {
				path = filepath.Join(filepath.Dir(page), file)
			}
			_, err := os.Stat(path)
			if assert.NoError(t, err, page) && anchor != "" {
				assert.Contains(t, anchors(t, path), anchor, "%s links to %s", page, target)
			}
		}
	}
	require.Greater(t, checked, 100)
}

func TestIndexListsEveryPage(t *testing.T) {
	docs := filepath.Join(root, "docs")
	index := prose(t, filepath.Join(docs, "README.md"))
	for _, page := range pages(t) {
		name, inDocs := strings.CutPrefix(page, docs+"/")
		if inDocs && name != "README.md" {
			assert.True(t, strings.Contains(index, "]("+name+")"), "docs/README.md lacks %s", name)
		}
	}
}
