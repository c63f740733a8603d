//go:build !linux

package boltfile

import "os"

func readAhead(*os.File, int64) {}
