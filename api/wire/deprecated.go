package wire

import "github.com/cpnode/cpnode/internal/base/spelling"

// Suggest is " (did you mean x?)" with the nearest of the known names, empty when none is near.
//
// Deprecated: it is no part of the codec, and stays for programs that call it.
func Suggest(name string, known []string) string { return spelling.Suggest(name, known) }

// Nearest is the known name that was most likely meant, empty when none is near.
//
// Deprecated: it is no part of the codec, and stays for programs that call it.
func Nearest(name string, known []string) string { return spelling.Nearest(name, known) }
