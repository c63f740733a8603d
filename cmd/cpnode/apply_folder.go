package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxFolderEntries bounds the search of a folder, which may be a whole repository by mistake.
const maxFolderEntries = 100_000

// declarationFiles replaces each folder with its YAML files, and names each file once. unread are the YAML files
// in subfolders, which may hold the declarations of other clusters.
func declarationFiles(paths []string) (files, unread []string, _ error) {
	if len(paths) == 0 {
		return nil, nil, errors.New("--file: is required")
	}
	taken := map[string]bool{}
	for _, path := range paths {
		own, nested, err := filesAt(path)
		if err != nil {
			return nil, nil, fmt.Errorf("--file: %w", err)
		}
		for _, file := range own {
			if key := absolute(file); !taken[key] {
				taken[key] = true
				files = append(files, file)
			}
		}
		unread = append(unread, nested...)
	}
	return files, slices.DeleteFunc(unread, func(file string) bool { return taken[absolute(file)] }), nil
}

func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

// filesAt skips hidden names: editors and Kubernetes volumes keep copies under them.
func filesAt(path string) (own, nested []string, _ error) {
	if path == "" {
		return nil, nil, errors.New("is empty")
	}
	if info, err := os.Stat(path); path == "-" || err != nil || !info.IsDir() {
		return []string{path}, nil, nil //nolint:nilerr // opening it reports the error
	}
	entries := 0
	err := fs.WalkDir(os.DirFS(path), ".", func(name string, entry fs.DirEntry, err error) error {
		entries++
		hidden := name != "." && strings.HasPrefix(filepath.Base(name), ".")
		switch {
		case err != nil:
			return err
		case entries > maxFolderEntries:
			return fmt.Errorf("has more than %d entries", maxFolderEntries)
		case hidden && entry.IsDir():
			return fs.SkipDir
		case hidden || entry.IsDir() || !isYAML(name):
		case strings.Contains(name, "/"):
			nested = append(nested, filepath.Join(path, name))
		default:
			own = append(own, filepath.Join(path, name))
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, nil, fmt.Errorf("the folder %s: %w", path, err)
	case len(own) == 0:
		return nil, nil, fmt.Errorf("the folder %s has no .yaml or .yml file; subfolders are not read", path)
	}
	return own, nested, nil
}

func isYAML(name string) bool {
	extension := strings.ToLower(filepath.Ext(name))
	return extension == ".yaml" || extension == ".yml"
}
