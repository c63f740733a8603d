package engine

import "strings"

// BootID is the ID that the kernel generated at the current boot, or empty if it is unknown. Without one, recovery
// takes every crash for a loss of power.
func BootID() string {
	id, err := readBootID()
	if err != nil {
		return ""
	}
	id = strings.TrimSpace(id)
	return id[:min(len(id), recordBootSize)]
}
